import { testFoundSeeds } from './found-seed-tests.ts';

testFoundSeeds(1);
