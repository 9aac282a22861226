// Waits until a build may start, and shows why it waits. The leader counts a deployer's builds over all managers.

import { withDeadline } from "../../../proto/base/abort.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { BuildSlotRequest_State as State } from "../../../proto/gen/blobs.ts";
import { longId } from "../../engine/deps.ts";
import type { BuilderOptions } from "../job.ts";
import { Progress } from "../progress.ts";
import type { BuildRequest, BuildShare } from "../types.ts";
import { type BuildQueue, atLimit } from "./queue.ts";

type Deps = Pick<BuilderOptions, "callLeader" | "clock" | "random"> & { readonly queue: BuildQueue };

const WAIT_MS = 2 * 3_600_000;
const POLL_MS = 1_000;

export async function takeSlot(
  deps: Deps,
  { progress, restriction }: Pick<BuildRequest, "progress" | "restriction">,
  parent: AbortSignal,
): Promise<AsyncDisposable> {
  const share = restriction?.share;
  const buildId = longId(deps.random);
  const reason = Promise.withResolvers<string>();
  const what = "waiting for a build slot";
  await using held = new AsyncDisposableStack();
  const taken = withDeadline({ clock: deps.clock, ms: WAIT_MS, what, parent }, async (signal) => {
    held.use(await deps.queue.take(share, reason.resolve, signal));
    if (share !== undefined) held.defer(await reserve(deps, { buildId, share, onWait: reason.resolve }, signal));
    return { isCached: false, id: "" };
  });
  const why = await Promise.race([reason.promise, taken]);
  if (typeof why === "string") {
    const title = { name: `${what}: ${why}`, isNotice: true };
    await Promise.allSettled([new Progress(progress, buildId, parent).step(title, () => taken)]);
  }
  await taken;
  return held.move();
}

/** Renews the reservation until the returned function is called. */
async function reserve(
  { callLeader, clock }: Deps,
  {
    buildId,
    onWait,
    share,
  }: { readonly buildId: string; readonly share: BuildShare; readonly onWait: (why: string) => void },
  signal: AbortSignal,
): Promise<() => Promise<void>> {
  const send = async (state: State, until: AbortSignal): Promise<boolean> => {
    const request = { buildId, state, userId: share.userId, limit: share.builds };
    return (await callLeader((leader, options) => leader.leaseBuildSlot(request, options), until)).granted;
  };
  for (let state: State = State.NEW; !(await send(state, signal)); state = State.WAITING) {
    onWait(atLimit(share));
    await clock.sleep(POLL_MS, signal);
  }
  let last: Promise<unknown> = Promise.resolve();
  const report = (state: State): void => {
    const limit = { clock, ms: POLL_MS, what: "reporting a build" };
    last = withDeadline(limit, (until) => send(state, until)).catch((error: unknown) => {
      // The build continues without a leader, and a reservation that is not released expires.
      if (!isSwarmError(error)) throw error;
    });
  };
  const renew = (): void => {
    report(State.RUNNING);
    cancel = clock.after(POLL_MS, renew);
  };
  let cancel = clock.after(POLL_MS, renew);
  return async () => {
    cancel();
    await last;
    report(State.ENDED);
    await last;
  };
}
