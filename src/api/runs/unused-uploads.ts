/** Frees uploaded payloads that no run has taken. Many refusals and repeats never reach `apply`, so the server does it. */
import { messageOf } from '../../base/errors.ts';
import { RUN_OVERRIDES_BYTES_MAX, type RunOverrides } from '../../jobs/run.ts';
import type { ApiContext, ApiRequest, ApiResponse } from '../request.ts';
import { submit } from '../submit.ts';

/** Runs a handler, and then discards its unused uploads, whatever the outcome. */
export function withUploads(
  context: ApiContext,
  request: ApiRequest,
  handle: (context: ApiContext, request: ApiRequest) => ApiResponse | Promise<ApiResponse>,
): ApiResponse | Promise<ApiResponse> {
  if (request.body.byteLength <= RUN_OVERRIDES_BYTES_MAX) return handle(context, request);
  const uploads: (readonly [name: string, id: string])[] = [];
  const tracked = async () => handle({ ...context, onUpload: (...upload) => void uploads.push(upload) }, request);
  return tracked().finally(() => {
    for (const upload of uploads) void discard(context, ...upload);
  });
}

/** For a NATS message that will not be submitted again. Does nothing if a run uses the payload. */
export function discardUpload(context: ApiContext, name: string, overrides: RunOverrides | undefined): void {
  const stored = overrides?.storedPayload;
  if (stored?.upload !== undefined && stored.upload.staged > 0) void discard(context, name, stored.id);
}

/** Whether a refused run's payload must be uploaded again, because its upload has expired or found no room. */
export async function isUploadLost({ backend }: ApiContext, name: string, overrides?: RunOverrides): Promise<boolean> {
  const { id, upload } = overrides?.storedPayload ?? {};
  if (id === undefined || upload === undefined || upload.staged === 0) return false;
  // If the state cannot be read now, the next refusal leads here again.
  const parts = await backend.runs.payloadParts(name, id).catch(() => undefined);
  return parts !== undefined && parts.count < upload.staged;
}

/** No response waits for this. If it fails, the upload expires (`stored-payloads.ts`). */
async function discard(context: ApiContext, name: string, id: string): Promise<void> {
  try {
    await submit(context, {}, { type: 'discard-upload', name, id });
  } catch (error) {
    context.log.debug('an upload could not be discarded', { job: name, error: messageOf(error) });
  }
}
