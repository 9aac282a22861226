// Tracks the builds of one connection. The calls for a build arrive in any order, so the first one creates the job.

import { exhausted, invalid } from "../../../../../proto/base/errors.ts";
import type { Clock } from "../../../../../proto/base/clock.ts";
import type { PlanRequest, ReturnRequest, SolveRequest } from "../../../../../proto/gen/buildkit.ts";
import { Progress } from "../progress.ts";

const JOBS_MAX = 1_024;
const REF_LENGTH_MAX = 256;

/** The promises never reject. */
export interface Job {
  readonly ref: string;
  readonly progress: Progress;
  readonly request: PromiseWithResolvers<SolveRequest>;
  readonly returned: PromiseWithResolvers<ReturnRequest>;
  readonly ended: PromiseWithResolvers<{ readonly imageId: string } | { readonly error: unknown }>;
  /** The plan to build once the client calls Return. */
  plan?: PlanRequest;
  /** Another build needs this image, even if the client requested no output. */
  isContext?: boolean;
  state: "named" | "solving" | "ended";
}

export class Jobs {
  readonly #clock: Clock;
  /** Oldest first. A finished job stays for late calls until it is evicted. */
  readonly #jobs = new Map<string, Job>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  find(ref: string): Job | undefined {
    return this.#jobs.get(ref);
  }

  getOrCreate(ref = ""): Job {
    return this.find(ref) ?? this.#add(ref);
  }

  #add(ref: string): Job {
    if (ref === "" || ref.length > REF_LENGTH_MAX)
      throw invalid(`invalid build ID: it must be 1 to ${REF_LENGTH_MAX} characters`);
    if (this.#jobs.size >= JOBS_MAX) {
      const old = this.#jobs.values().find(({ state }) => state === "ended");
      if (old === undefined) throw exhausted(`too many builds on one connection: the limit is ${JOBS_MAX}`);
      this.#jobs.delete(old.ref);
    }
    const job: Job = {
      ref,
      progress: new Progress(this.#clock),
      request: Promise.withResolvers(),
      returned: Promise.withResolvers(),
      ended: Promise.withResolvers(),
      state: "named",
    };
    this.#jobs.set(ref, job);
    return job;
  }
}
