from contextlib import asynccontextmanager

from fastapi import FastAPI, Request
from fastapi.responses import JSONResponse
from pydantic import BaseModel

import carillon


class Report(BaseModel):
    customer: int


# Neither line sends a request, so the application starts even while the cluster is down.
client = carillon.AsyncClient(request_timeout="5s")
reports = client.get_queue("reports")


@reports.type(retries=3, retry={"jitter": 0.5})
async def render(report: Report, context: carillon.Context) -> str:
    return f"report for customer {report.customer}"


async def handlers() -> list[carillon.QueueHandler]:
    await client.queue("reports")
    return [reports.handler()]


@asynccontextmanager
async def lifespan(app: FastAPI):
    async with client:
        yield


app = FastAPI(lifespan=lifespan)


@app.post("/reports", status_code=202)
async def create_report(report: Report):
    run = await render.enqueue(report)
    return {"id": run.id}


@app.get("/reports/{run_id}")
async def show_report(run_id: str):
    try:
        return {"text": await render.get_run(run_id).result(timeout=2)}
    except carillon.ResultTimeoutError:
        return JSONResponse({}, status_code=202)


@app.put("/customers/{customer}/schedule")
async def schedule_reports(customer: int, timezone: str):
    report = Report(customer=customer)
    return {"outcome": await render.schedule(f"customer-{customer}", "0 8 * * *", timezone=timezone, payload=report)}


@app.exception_handler(carillon.CarillonError)
async def on_error(request: Request, error: carillon.CarillonError):
    is_outage = isinstance(error, carillon.UnavailableError)
    status = 503 if is_outage else {"invalid": 422, "not-found": 404}.get(error.code, 500)
    return JSONResponse({"error": error.code}, status_code=status)
