/**
 * Seeds that have shown a fault once, with what it was. They stay, though each change of what nodes say to one another,
 * and of what this harness draws, makes a seed tell another story. To see one again, take the commit and undo the fix.
 */
export interface FoundSeed {
  readonly seed: number;
  readonly what: string;
  /** Under faults. Absent: the usual number. */
  readonly events?: number;
  /** It was found with the draws of `job-field-draws.ts`. Absent: it runs without them, as with `--basic-jobs`. */
  readonly hasAllFields?: true;
  /** The last commit in which the seed shows it, with its fix undone; of this repository. */
  readonly commit: string;
}

export const FOUND_SEEDS: readonly FoundSeed[] = [
  {
    seed: 7,
    what: 'a job fired though it was disabled, and a repeat was answered before the server had applied the first call',
    commit: '0ff6cfe~1',
  },
  { seed: 13, what: 'a refused call was taken for the uid of a job, and the scheduler stopped', commit: '0ff6cfe~1' },
  {
    seed: 14,
    what: 'the toggle of a child whose ephemeral parent was gone stopped every server',
    commit: '0ff6cfe~1',
  },
  {
    seed: 24,
    what: 'a new leader’s beacons were taken for an old one’s, so no node worked for it',
    commit: '0ff6cfe~1',
  },
  {
    seed: 45,
    what: 'a disk that was to fail struck after the faults were over (a mistake of this harness)',
    commit: 'caf72e7~1',
  },
  {
    seed: 1_028,
    what: 'a leader whose clock was set back and then right slept as long as it had been behind',
    commit: 'when clocks began to jump',
  },
  {
    seed: 25,
    what: 'a repeat had a second effect: the first leader of a new cluster had gone by a clock that was days behind',
    commit: 'when the world grew',
  },
  {
    seed: 123,
    what: 'who was to take over asked others in lives that were over, for it had not heard them since they started anew',
    commit: 'when the world grew',
  },
  {
    seed: 162,
    what: 'a server whose disk hung was elected by the votes of others, and led a term that its disk had not heard of',
    commit: 'when the world grew',
  },
  {
    seed: 20_182,
    what: 'a delete that was answered "there is no such job" deleted it later: a copy of the call came to another leader',
    commit: '5dec694',
  },
  { seed: 20_274, what: 'the same, seen by other clients', commit: '5dec694' },
  { seed: 20_349, what: 'the same, between two terms of one leader', commit: '5dec694' },
  {
    seed: 20_256,
    what: 'a put whose frame had been held up for 20 s came when its job had been paused (a mistake of this harness)',
    commit: '5dec694',
  },
  {
    seed: 20_277,
    what: 'a write that had begun under faults made a leader step down after them (a mistake of this harness)',
    commit: '5dec694',
  },
  {
    seed: 20_375,
    what: 'messages between threads that were due together changed places by a rounding error (a mistake of this harness)',
    commit: '5dec694',
  },
  {
    seed: 130_392,
    what: 'wrong hints deposed a leader whose clock went slow: two ticks of fast followers passed within one heartbeat',
    commit: 'acd4d77',
  },
  {
    seed: 2_176,
    what: 'a log had healed before its wound was looked at (a mistake of this harness)',
    commit: 'c1688cd',
  },
  {
    seed: 2_196,
    what: 'with hundreds of runs that waited and one retry that was due, the scheduler woke itself without end',
    commit: '08c4d70',
  },
  {
    seed: 901_246,
    what: 'a server won an old term, when its disk had kept its own vote, and lacked what a later one committed (a mistake of this harness)',
    commit: '837231f',
  },
  {
    seed: 200_878,
    what: 'entries that a new leader cut before they were written were acknowledged to the old one',
    commit: '9ab66eb',
  },
  {
    seed: 200_853,
    what: 'an entry could not be larger than the short messages of this seed, so that jobs did not fire (a mistake of this harness)',
    commit: '9ab66eb',
  },
  {
    seed: 200_650,
    what: 'rows were compared on a disk that had failed (a mistake of this harness)',
    commit: '9ab66eb',
  },
  {
    seed: 1_001,
    what: 'a put was answered "not carried out" and done later: it waited for its turn while copies of it were sent away',
    commit: '19f7548',
  },
  {
    seed: 8_046,
    what: 'in an upgrade a run on all nodes failed by one that had only just come, and whose part had gone to another',
    commit: '1ab6da5',
  },
  {
    seed: 300_120,
    what: 'one node without a free slot kept the runs on all nodes from the others, until their time was over',
    commit: '1b00fc4',
  },
  {
    seed: 332_021,
    what: 'an election timeout of two ticks was over between two heartbeats, as clocks drift (a mistake of this harness)',
    commit: 'b0b8c53',
  },
  {
    seed: 400_770,
    what: 'a server that was stopped when it had just taken a state over closed it, and could not note that it stopped in order',
    commit: '9e49f5e',
  },
  {
    seed: 410_250,
    what: 'what a new leader ordered first was refused by nodes that had started again since it had last heard them',
    commit: '1437127',
  },
  {
    seed: 50_011,
    what: 'a leader that had stood still took clocks that it heard as they were before for those of now, when it led again',
    commit: '10c62e3',
  },
  {
    seed: 3_028,
    what: 'a leader whose entries raft refused proposed the next one at once, without end',
    commit: '7c68c9c',
  },
  {
    seed: 3_059,
    what: 'a run was stopped before it began, on one node after another had given up, and its nominal time had no outcome',
    commit: '56cdcd2',
  },
  {
    seed: 38_524,
    what: 'a leader that went on after a standstill took clocks that it heard as they were before for those of now',
    commit: '85a9963',
  },
  {
    seed: 43_129,
    what: 'the word to take over the lead, sent under faults, came 4 s later, when all was well (a mistake of this harness)',
    commit: 'db1fadb',
  },
  {
    seed: 20_104,
    what: 'the deletion of a job with many old runs looks at more rows than this harness had allowed',
    commit: 'defd1475',
  },
  {
    seed: 40_010,
    what: 'this harness took a restored job for open on days that a calendar had closed, which was gone when the backup was made',
    commit: 'bb1ce3c6',
  },
  {
    seed: 37,
    what: 'a server whose state had lost its meta row applied all entries to the other rows again',
    commit: 'a4e9a59f',
  },
  {
    seed: 35,
    what: 'each time of a job on many nodes that an earlier run kept from running looked at all parts of that run',
    commit: '0b70357a',
  },
  {
    seed: 9_008,
    what: 'a call was done again after ten minutes, and this harness took the answer to the first one for too early',
    commit: '83b1429c',
  },
  {
    seed: 3_000,
    what: 'this harness took a run that was accepted below level 9, and waited again above it, for one that waits without end',
    commit: '95fc1e5c',
  },
  {
    seed: 30_479,
    events: 8_000,
    what: 'this harness let no run begin beside an event that had come after its job lost its events',
    commit: 'd5c3a3ce~1',
  },
  {
    seed: 30_574,
    events: 8_000,
    what: 'a server that looked after a worker died of an uncaught error when its disk was full',
    commit: 'd5c3a3ce',
  },
  {
    seed: 30_705,
    events: 8_000,
    what: 'this harness started a server that had to stay down beside an old copy',
    commit: '33d212b6',
  },
  {
    seed: 30_903,
    events: 8_000,
    what: 'a follower whose disk hung while it received the state kept its leader in office',
    commit: '33d212b6',
  },
  {
    seed: 31_076,
    events: 8_000,
    what: 'this harness started a server that had to stay down beside a hung disk',
    commit: 'e32e4332',
  },
  {
    seed: 31_477,
    events: 8_000,
    what: 'this harness took the disk of a server away while two others had not healed their logs',
    commit: 'bbb94700',
  },
  {
    seed: 32_145,
    events: 8_000,
    what: 'this harness judged a run that a put had fired by the start_within of the new job',
    commit: '62283db3',
  },
  {
    seed: 32_248,
    events: 8_000,
    what: 'a leader stayed in office while a write without entries hung, and all proposals waited for that write',
    commit: '62283db3',
  },
  {
    seed: 33_478,
    events: 8_000,
    what: 'this harness did not know that a run by a parent may stand in line in a backup',
    commit: '62283db3',
  },
  {
    seed: 34_010,
    events: 8_000,
    what: 'a server whose log had begun anew before entry 1 did not start with a damaged state, though the others had it',
    commit: '62283db3',
  },
  {
    seed: 34_802,
    events: 8_000,
    what: 'a run of a backfill that had stood in line was missed after a time, like a scheduled one',
    commit: '62283db3',
  },
  {
    seed: 37_501,
    events: 8_000,
    what: 'a server that stopped wrote its meta row behind a flush that failed, and a crash kept only the meta row',
    commit: 'e59dd4f4',
  },
  {
    seed: 37_680,
    events: 8_000,
    what: 'this harness counted the copy of a refused call as done',
    commit: 'e59dd4f4',
  },
  {
    seed: 37_899,
    events: 8_000,
    what: 'a server that stopped wrote its meta row beside a flush that hung, and a crash kept only the meta row',
    commit: 'e59dd4f4',
  },
  {
    seed: 2_112,
    events: 8_000,
    hasAllFields: true,
    what: 'a gathered run bypassed its queue after its job had changed from queue to replace',
    commit: 'when all job fields were first drawn',
  },
  {
    seed: 55,
    hasAllFields: true,
    what: 'an attempt failed without starting when its job changed executor after the assignment',
    commit: 'when payloads were first checked',
  },
  {
    seed: 2021,
    events: 8_000,
    hasAllFields: true,
    what: 'blocked_by named a limit that the run had lacked only when it began to wait',
    commit: 'when blocked_by was first checked',
  },
  {
    seed: 2033,
    events: 8_000,
    hasAllFields: true,
    what: 'a run that had passed on the turn of its key lost its age when it got the turn back',
    commit: 'when lanes were first simulated',
  },
];
