// Decides when each job starts.

import type { Job } from "./jobs.ts";

interface Options {
  /** How many `parallel` jobs run at once. */
  readonly width: number;
  /** Takes a moment. If it is set, one more `parallel` job starts whenever it resolves to true. */
  readonly hasSpareCpu?: (() => Promise<boolean>) | undefined;
  readonly run: (job: Job) => Promise<void>;
  /** Installs a profile. Called once for each, and for one at a time, because apt holds a lock. */
  readonly setUp: (profile: string) => Promise<void>;
  /** No job starts after it aborts. */
  readonly signal: AbortSignal;
}

/** Jobs start in order, as soon as their lane has room and their profile is installed. */
export async function schedule(jobs: readonly Job[], options: Options): Promise<void> {
  const { hasSpareCpu, run, setUp, signal, width } = options;
  const installed = new Map<string | undefined, Promise<void>>();
  let installing = Promise.resolve();
  for (const profile of new Set(jobs.flatMap(({ setup }) => setup ?? []))) {
    installing = installing.then(() => (signal.aborted ? undefined : setUp(profile)));
    installed.set(profile, installing);
  }
  const drain = async (queue: Job[]): Promise<void> => {
    for (let job = queue.shift(); job !== undefined; job = queue.shift()) {
      await installed.get(job.setup);
      if (!signal.aborted) await run(job);
    }
  };
  const { alone = [], background = [], parallel = [] } = Object.groupBy(jobs, ({ lane }) => lane);
  const fillSpare = async (): Promise<void> => {
    while (hasSpareCpu !== undefined && parallel.length > 0 && !signal.aborted)
      if (await hasSpareCpu()) await drain(parallel.splice(0, 1));
  };
  const sideBySide = Promise.all([installing, ...Array.from({ length: width }, () => drain(parallel)), fillSpare()]);
  await Promise.all([sideBySide.then(() => drain(alone)), drain(background)]);
}
