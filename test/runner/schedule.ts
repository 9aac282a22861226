// Decides when each job starts.

import type { Job } from "./jobs.ts";

interface Options {
  /** How many `parallel` jobs run at once. */
  readonly width: number;
  readonly run: (job: Job) => Promise<void>;
  /** Installs a profile. Called once for each, and for one at a time, because apt holds a lock. */
  readonly setUp: (profile: string) => Promise<void>;
  /** No job starts after it aborts. */
  readonly signal: AbortSignal;
}

/** Jobs start in order, as soon as their lane has room and their profile is installed. */
export async function schedule(jobs: readonly Job[], { run, setUp, signal, width }: Options): Promise<void> {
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
  const sideBySide = Promise.all([installing, ...Array.from({ length: width }, () => drain(parallel))]);
  await Promise.all([sideBySide.then(() => drain(alone)), drain(background)]);
}
