// The jobs of a short lease. Its pipe only connects the two keepers, which also exchange the key of their direct
// connection over it.

import type { Duplex } from "node:stream";
import { pipeline } from "node:stream/promises";
import { childSignal } from "../../../../proto/base/abort.ts";
import { assert } from "../../../../proto/base/assert.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { causedBy, errorText, isSwarmError, unavailable } from "../../../../proto/base/errors.ts";
import { retry } from "../../../../proto/base/retry.ts";
import type { JobHandler } from "../../types.ts";
import type { LeaseHolder } from "../holder.ts";
import { leaseIn, leasedVolumesIn } from "../job.ts";
import type { KeeperProcess } from "./process.ts";
import type { GrantStatus, StandbyOrders } from "./standby-orders.ts";
import type { ImagePort } from "./types.ts";

const RETRY_MS = 500;
/** For a keeper that is starting. */
const KEEPER_RETRY = { delay: 100, attemptsMax: 100 } as const;

export interface ShortJobDeps {
  readonly standby: StandbyOrders;
  readonly keeper: Pick<KeeperProcess, "connect">;
  readonly holderOf: (volume: string) => LeaseHolder;
  /** Passes changed orders to the keeper. */
  readonly publish: () => void;
  readonly addressOf: (nodeId: string) => ImagePort | undefined;
  readonly clock: Clock;
}

export function shortLeaseHandler(deps: ShortJobDeps): Required<JobHandler> {
  const { addressOf, clock, holderOf, publish, standby } = deps;
  return {
    run: async ({ connect, job, progress, signal: parent }) => {
      const { id, peerNodeId, work } = job;
      assert(work?.$case === "lease", "the job is a lease");
      using scope = childSignal(parent);
      const { signal } = scope;
      let pipeError = "";
      let reported: { readonly error: string; readonly isBehind: boolean } | undefined;
      const keepConnected = (): Promise<never> =>
        retry({ clock, signal, delay: RETRY_MS, onRetry: (error) => void (pipeError = errorText(error)) }, async () => {
          const pipe = await connect();
          pipeError = "";
          standby.change(id, { home: addressOf(peerNodeId) });
          return relay(deps, { leaseId: id, pipe }, signal);
        });
      const report = ({ isBehind, problem = "" }: GrantStatus): void => {
        // The first report shows that the keeper has its order. The retries end only with the signal.
        if (reported === undefined) keepConnected().catch(() => undefined);
        const error = pipeError || problem;
        if (reported?.error !== error || reported.isBehind !== isBehind) progress((reported = { error, isBehind }));
      };
      try {
        const lease = { id, volumes: leasedVolumesIn(job, work.value), maxLossMs: work.value.maxLossMs };
        // The leader replaces a failed lease at once, which would not help with a full disk.
        const retryIf = (error: unknown): boolean => !isSwarmError(error, "FailedPrecondition");
        const onRetry = (error: unknown): void => progress({ error: errorText(error) });
        return await retry({ clock, signal, delay: RETRY_MS, retryIf, onRetry }, () =>
          standby.grant(lease, report, signal),
        );
      } finally {
        // The lease outlives a daemon that stops.
        if (!isSwarmError(parent.reason, "Unavailable")) standby.release(id);
        scope.abort(unavailable("the lease has ended"));
      }
    },
    serve: async (job, pipe, parent) => {
      assert(job.work?.$case === "lease", "the job is a lease");
      using scope = childSignal(parent);
      const offered = holderOf(job.volume).offer(leaseIn(job, job.work.value), scope.signal);
      const relayed = Promise.try(publish).then(() => relay(deps, { leaseId: job.id, pipe }, scope.signal));
      await Promise.race([offered, relayed]).finally(() => scope.abort(unavailable("the pipe was closed")));
    },
  };
}

export function expireHandler(standby: StandbyOrders): JobHandler {
  return {
    run: async ({ job: { work }, signal }) => {
      assert(work?.$case === "expireLease", "the job is an expiry");
      await standby.expire(work.value, signal);
      return {};
    },
  };
}

/** Connects the pipe to this node's keeper, until either closes. */
async function relay(
  { clock, keeper }: ShortJobDeps,
  { leaseId, pipe }: { readonly leaseId: string; readonly pipe: Duplex },
  signal: AbortSignal,
): Promise<never> {
  try {
    const local = await retry({ clock, signal, ...KEEPER_RETRY }, () => {
      const socket = keeper.connect({ leaseId });
      return new Promise<Duplex>(
        (resolve, reject) => void socket.on("error", reject).once("connect", () => resolve(socket)),
      );
    }).catch((error: unknown) => {
      throw causedBy(error, "Unavailable", "the lease keeper is not running");
    });
    local.once("close", () => pipe.destroy(unavailable("the lease keeper has restarted")));
    await pipeline(pipe, local, pipe, { signal }).finally(() => local.destroy());
  } catch (error) {
    throw isSwarmError(error) ? error : causedBy(error, "Unavailable", "the lease's connection was closed");
  } finally {
    pipe.destroy();
  }
  throw unavailable("the lease's connection was closed");
}
