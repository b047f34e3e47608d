# An example of an agent image with more tools for jobs. See docs/compose.md.
FROM carillon:compose
RUN apt-get update && apt-get install --yes --no-install-recommends python3 ca-certificates && rm -rf /var/lib/apt/lists/*
