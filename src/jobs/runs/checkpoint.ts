/** The limit for a checkpoint as compact JSON, in the servers and the client library. */
export const CHECKPOINT_BYTES_MAX = 16 * 1024;
