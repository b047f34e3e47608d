/** Whether an `Accept-Encoding` header asks for gzip. The weight `q=0` refuses it. */
export function acceptsGzip(header: string | readonly string[] = ''): boolean {
  return String(header)
    .toLowerCase()
    .split(',')
    .map((item) => item.split(';').map((part) => part.trim()))
    .some(([coding, weight = 'q=1']) => coding === 'gzip' && Number(weight.slice('q='.length)) > 0);
}
