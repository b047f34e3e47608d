/** The API's base URL, which may include a proxy's path prefix. */
export const ROOT = new URL('../', document.baseURI);
