/** The Python environment of the Celery benchmark and of the example project's test. */
import { pythonEnvironment } from '../../test/apps/python-environment.ts';

const PACKAGES = [
  'celery==5.7.0',
  'django==5.2.20',
  'gevent==26.9.0',
  'hiredis==3.5.0',
  'kombu==5.7.0',
  // kombu imports it without declaring it.
  'packaging==26.3',
  'redis==8.2.1',
];

/** Returns the `bin` folder. Each call reinstalls the library, so tests that may run concurrently need different names. */
export function celeryEnvironment(name = 'celery'): Promise<string> {
  return pythonEnvironment(name, PACKAGES);
}
