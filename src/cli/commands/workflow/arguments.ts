/** Help texts that the `workflow` commands share. */

export const ID = 'ID of the workflow run, or of any of its runs';
export const TIMEOUT = 'how long to wait; the workflow run continues after the timeout';
export const EXIT_STATUS = `
Exit status: 0 succeeded, 1 failed or incomplete, 130 cancelled, 125 if the command itself failed or timed out.`;
