/** Saves a response as a file. A plain link would not send the token. Rejects, and saves nothing, if the transfer breaks. */
export async function saveResponse(response: Response, name: string): Promise<void> {
  saveBlob(await response.blob(), name);
}

export function saveBlob(blob: Blob, name: string): void {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(blob);
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 1_000);
}
