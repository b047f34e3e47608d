/** HTTP constants shared by the server and the client. */

/** The caller's self-reported identity. */
export const CALLER_HEADER = 'Carillon-Caller';
export const UNTIL_HEADER = 'Carillon-Until';
/** `true` if the responding server is the leader, which clients with several addresses prefer. */
export const LEADER_HEADER = 'Carillon-Leader';
export const EVENTS_TYPE = 'text/event-stream';
export const LINES_TYPE = 'application/x-ndjson';
/** The requests that may be in flight on one request stream. */
export const STREAM_REQUESTS_MAX = 256;

/** The redirect URI of OpenID Connect, below `public-url`. */
export const CALLBACK_PATH = '/v1/sign-in/callback';
