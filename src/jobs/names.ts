/**
 * The characters allowed in names. Job names may use lower-case letters and scripts without case, as of Unicode 17. The
 * list is embedded because `\p{…}` depends on the Node version, and all servers must agree on whether a name in the
 * Raft log is valid.
 */

/** The built-in job that owns the runs of `exec`. */
export const EXEC_JOB_NAME = '_exec';

/** Whether the text consists only of those letters, ASCII digits, `_` and `-`. */
export function isNameText(text: string): boolean {
  if (ASCII.test(text)) return true;
  known ??= new RegExp(`^[a-z0-9_${letters()}-]+$`, 'u');
  return known.test(text);
}

const ASCII = /^[a-z0-9_-]+$/;
/** Built lazily, for the first non-ASCII name. */
let known: RegExp | undefined;

/** Expands `RANGES` into the contents of a regular expression character class. */
function letters(): string {
  let last = 0x7f;
  let ranges = '';
  for (const token of RANGES.split(' ')) {
    const [range = '', times = '1'] = token.split('*');
    const [gap = '', more = '0'] = range.split('+');
    for (let left = parseInt(times, 36); left > 0; left -= 1) {
      const first = last + parseInt(gap, 36);
      last = first + parseInt(more, 36);
      ranges += `\\u{${first.toString(16)}}-\\u{${last.toString(16)}}`;
    }
  }
  return ranges;
}

/**
 * Delta-encoded ranges, `gap+more*times` in base 36: a range starts `gap` after the end of the previous one and has
 * `more` letters after its first. `times` repeats the entry.
 */
const RANGES = [
  '17 b 5 11+n 2+7 2*r 2+1 2*7 2+1 2*n 3 2 2+2 3 2 3 4+1 5 3 4+2 3*2 2*2 3 2+1 2 3 4 2 3+2 2+6 3*3 2*7 2+1 2*8 2+1',
  '3 2 4 2*s 2+6 3 3+1 2 5 2*3 2+36 5+b f+4 8 2 3n 2+1 3 3+3 j s+y 2+1 4+2 2*b 2+4 2 3 3+1 1g+1b 2*h a 2*q 3 2*5',
  '2+1 2*1c 16 7+14 20+q 5+3 1a+16 10+1 2+2q 2 g+1 8+1 b+2 3 h 2+t u+2g c p+w a+1 5 6+l 5 a 4 o+o 8+a 6+n 2+6 h+15',
  '1n+1h 4 j 8+9 g+f 5+7 3+1 3+l 2+6 2 4+3 4 h e+1 2+2 f+1 b 9+5 5+1 3+l 2+6 2+1*3 w+3 2 k+2 h+8 2+2 2+l 2+6 2+1',
  '2+4 4 j g+1 o c+7 3+1 3+l 2+6 2+1 2+4 4 v+1 2+2 g i 2+5 4+2 2+3 4+1 2 2+1 4+1 4+2 4+b n 1h+7 2+2 2+m 2+f 4 r+2',
  '2+1 3+1 v 5+7 2+2 2+m 2+9 2+4 4 v+2 2+1 g+1 i+8 2+2 2+14 3 h 6+2 9+2 p+5 6+h 4+n 2+8 2 3+6 1n+1b 2+1 d+6 1n+1 2',
  '2+4 2+n 2 2+9 2+1 a 3+4 2 m+3 x 1s+7 2+z s+4 38+16 l h+5 5+3 4 4+1 8+2 5+c d 1u+16 2+98 2+3 3+6 2 2+3 3+14 2+3',
  '3+w 2+3 3+6 2 2+3 3+e 2+1k 2+3 3+1u 12+f 2x+5 4+h7 3+g 2+p 6+22 7+7 8+h e+i f+h f+c 2+2 g+1f 10 5 1w+2g 8+4 3+x',
  '2 6+1x b+u 1e+t 3+4 c+17 5+p 1j+m a+1g 2b 2m+1a i+7 1j+t e+1 b+17 r+z 16+2 b+z 3+8 2 2n+3 2+5 2+1 4 6+5b 1u 2*21',
  '2+8 2*1c 2+8 9+5 b+7 9+7 9+5 b+7 9+7 9+d 3+7 9+7*2 9+4 2+1 7 4+2 2+1 9+3 3+1 9+7 b+2 2+1 3e e h+c 32 4+1 4 s 5+5',
  '3+1 9+3 5 1i 23w+1b 2 4+1 2*3 5 2+1 2+7 4 2*1c 2+1 8 2 5 d+11 2 6 3+1j 8 h+m a+6 2+6*7 29 d2+1 17+4 6+1 5+2d 7+2',
  '2+2h 2+3 6+16 2+2l i+v 1d+f e9+533 1t+h3g 1w+19 3+7g 4+f b+1 m 2*l 2+1 h 2*d 2+2 3+1x 1e+8 4 2*5 2+2 2*u 2+9 2*2',
  '3 2*3 2+1 4 2+1 2 2+2 2*a 6*2 2*7 5 2 3 2*7 m+3 2+b 2+2 2+3 2+m u+1f f+1d 1r+5 4 2+1 c+r b+m q+s 8+1a t h+4 2+9',
  'b+4 2+14 o+2 2+7 l+m 4 4+1d 2 4+1 3+4 3 2 p+2 3+a 8+2 d+5 3+5*2 a+6 2+6 2+16 2+d 7+36 u+8mb d+m 5+1c 6it+a5 3+2x',
  '13+6 d+4 6 2+9 2+c 2+4 2 2+1*2 2+2z y+a2 j+1r 3+1h 15+b 39+4 2+3q 1x+p c+2g 4+5 3+5*2 3+2 10+b 2+p 2+i 2+1 2+e',
  '3+d z+3e au+s 4+1c 1c+v e+j 2+7 7+11 b+t 3+z 5+7 2h+39 1n+z 5+13 9+1f 1g+a 2+e 2+6 2+1 4+1f d+8m a+l b+7 p+5',
  '2+15 2+8 1y+5 3 2+17 2+1 4 3+m b+m a+u 1u+i 2+1 b+l b+p 7+p 13+1j 7+1 1t g+3 2+2 2+s 17+s 4+s 10+7 2+r s+1h b+l',
  'b+i e+h 33+20 3c+1e e+z 13+5 w+m 6z+15 7+1 h+5 1l+s b 9+l 17+h 1b+k s+m d+1g 1m+1 3 e+18 x+o r+z u 3 9+y 4 d+1b',
  'f+3 m 2 10+h 2+o k+1 1s+6 2 2+3 2+e 2+9 8+1a 13+7 3+1 3+l 2+6 2+1 2+4 4 j d+4 v+9 2 3 2+11 2 q 2 19+1g j+3 l+2',
  'v+1b l+1 2 55+1a 16+3 11+1b l 1o+16 e 20+q 12+6 56+17 45+v w+7 3 3+7 2+1 2+n g 2 2n+7 3+12 h 2 t b+13 8 m c+19 k',
  'j+20 5k+w w+8 2+10 i 1e+t 35+6 2+1 2+11 m q+5 2+1 2+v f o+17 79+i g 2+c 2+x 3h 28+pl 6f+5f 219+2o g+tr i+5 q+32y',
  '6+g6 5a2+t 1cz+fs 8+u i+26 i+t j+1b h+3 w+k 6+i c1+18 6s+v 1o+o 19+22 6 1v+c 1t+1 2 f+1 d+5p1 16+v 2q+36 6pq+3',
  '2+6 2+1 2+82 g u+2 3 f+3 9+az 1s5+2y 6+c 4+8 8+9 4n5+p r+6 2+h r+p r+3 2 2+6 2+a r+p*8 r+r t+o 2+5 r+o 2+5 r+o',
  '2+5 r+o 2+5 r+o 2+5 2 1f9+u 7+5 7a+1p 43+18 b+6 h 8y+t j+17 dh+r 6d+t 3 5s+u 2+2 2+1 2+6 3+4 a+1 69+6 2+3 2+1',
  '2+e 2+5g 2m+x 8 xh+3 2+q 2+1 2 3 2+9 2+3 2*2 7 5 2*2 2+2 2+1 2 3 2*4 2+1 2 3+3 2+6 2+3*2 2 2+9 2+g 6+2 2+4 2+g',
  '3et+wyn x+3dp 3+4gd 3+5rk g+h9 1wj+f1 15v+3t6 6+6jt',
].join(' ');

export const RECORD_NAME_PATTERN = '[A-Za-z0-9][A-Za-z0-9_.-]{0,62}';
export const RECORD_NAME_SYNTAX = 'letters, digits, _, - and . after a letter or digit; at most 63';
