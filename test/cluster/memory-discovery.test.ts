import { hallSuite } from '../suites/discovery.ts';
import { memoryWorld } from './memory-world.ts';

hallSuite('memory discovery', async () => memoryWorld());
