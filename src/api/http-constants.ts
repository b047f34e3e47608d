/** HTTP constants shared by the server and the client. */

/** The caller's self-reported identity. */
export const CALLER_HEADER = 'Carillon-Caller';
export const UNTIL_HEADER = 'Carillon-Until';
export const EVENTS_TYPE = 'text/event-stream';
