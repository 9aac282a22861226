// The builds of one connection, where the calls about each meet. They come in any order, so whichever is first makes its job.

import { SwarmError } from "../../../../proto/base/errors.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import type { PlanRequest, ReturnRequest, SolveRequest } from "../../../../proto/gen/buildkit.ts";
import { refusal } from "../asked.ts";
import { Progress } from "../progress.ts";

const JOBS_MAX = 1_024;
const REF_LENGTH_MAX = 256;

/** Its promises do not reject. */
export interface Job {
  readonly ref: string;
  readonly progress: Progress;
  readonly asked: PromiseWithResolvers<SolveRequest>;
  readonly returned: PromiseWithResolvers<ReturnRequest>;
  readonly ended: PromiseWithResolvers<{ readonly imageId: string } | { readonly error: unknown }>;
  /** What is built when the client has returned. */
  plan?: PlanRequest;
  /** Another build needs its image, even if its client wants none. */
  isContext?: boolean;
  state: "named" | "solving" | "ended";
}

export class Jobs {
  readonly #clock: Clock;
  /** Oldest first. One that has ended stays for calls that are late, until its place is needed. */
  readonly #jobs = new Map<string, Job>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  find(ref: string): Job | undefined {
    return this.#jobs.get(ref);
  }

  meet(ref = ""): Job {
    return this.find(ref) ?? this.#add(ref);
  }

  #add(ref: string): Job {
    if (ref === "" || ref.length > REF_LENGTH_MAX) throw refusal(`a build's id has 1 to ${REF_LENGTH_MAX} characters`);
    if (this.#jobs.size >= JOBS_MAX) {
      const old = this.#jobs.values().find(({ state }) => state === "ended");
      if (old === undefined) throw new SwarmError("ResourceExhausted", `a connection has ${JOBS_MAX} builds at most`);
      this.#jobs.delete(old.ref);
    }
    const job: Job = {
      ref,
      progress: new Progress(this.#clock),
      asked: Promise.withResolvers(),
      returned: Promise.withResolvers(),
      ended: Promise.withResolvers(),
      state: "named",
    };
    this.#jobs.set(ref, job);
    return job;
  }
}
