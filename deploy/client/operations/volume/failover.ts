// Promotes a replica of a volume, and waits until the tasks run on it.

import { errorText, isSwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { FailoverVolumeResponse } from "../../../../proto/gen/volumes.ts";
import { isTransient, poll } from "../../follow.ts";
import { type OnProgress, type OperationClient, reportLabeled } from "../../operation.ts";
import { nodeRef } from "../node/ref.ts";

const POLL_MS = 200;
const WAIT_MAX_MS = 600_000;
/** The leader retries what has failed, so an error must last this long to end the wait. */
const ERROR_MAX_MS = 10_000;

export interface FailoverRequest {
  readonly volume: string;
  /** The default is the node with the freshest replica. */
  readonly node?: string;
  /** Confirms that the old node is off. */
  readonly force?: boolean;
  /** Changes nothing. */
  readonly plan?: boolean;
  readonly detach?: boolean;
}

export type FailoverProgress =
  | ({ readonly kind: "planned" | "accepted" } & FailoverVolumeResponse)
  | { readonly kind: "waiting"; readonly waitingFor: string };

export async function failoverVolume(
  client: OperationClient,
  { detach = false, force = false, node = "", plan = false, volume }: FailoverRequest,
  onProgress: OnProgress<FailoverProgress>,
): Promise<FailoverVolumeResponse> {
  const { signal } = client;
  const control = await client.control();
  const request = { name: volume, nodeRef: await nodeRef(client, node), force, dryRun: true };
  const planned = await control.failoverVolume(request, { signal });
  const isPlan = plan || planned.needsForce !== "";
  const result = isPlan ? planned : await control.failoverVolume({ ...request, dryRun: false }, { signal });
  onProgress({ ...result, kind: isPlan ? "planned" : "accepted" });
  reportLabeled(onProgress, result.warnings);
  if (result.needsForce !== "" && !plan) throw preconditionError(result.needsForce);
  if (result.needsForce !== "") reportLabeled(onProgress, [asWarning("failover-risk", result.needsForce)]);
  const failure = plan || detach ? "" : await untilInUse(client, result, onProgress);
  if (failure !== "") throw preconditionError(`${await giveUp(client, result)}: ${failure}`);
  return result;
}

/** Returns why the wait failed, or an empty string. */
async function untilInUse(
  client: OperationClient,
  { nodeId, replicas }: FailoverVolumeResponse,
  onProgress: OnProgress<FailoverProgress>,
): Promise<string> {
  const { signal } = client;
  const control = await client.control();
  const names = replicas.map(({ name }) => name);
  let [reported, fineMs] = ["", 0];
  const report = (waitingFor: string): void => {
    if (waitingFor !== reported) onProgress({ kind: "waiting", waitingFor });
    reported = waitingFor;
  };
  const options = {
    read: () => control.getFailover({ nodeId, names }, { signal }),
    everyMs: POLL_MS,
    outageMs: WAIT_MAX_MS,
    onOutage: ({ message }: Error) => report(`a manager (${message})`),
  };
  return poll(client, options, ({ error, waitingFor }, elapsedMs) => {
    if (error === "" && waitingFor === "") return "";
    if (error === "") fineMs = elapsedMs;
    if (elapsedMs - fineMs >= ERROR_MAX_MS) return error;
    if (elapsedMs >= WAIT_MAX_MS) return `timed out waiting for ${waitingFor}`;
    if (error === "") report(waitingFor);
    return undefined;
  }).catch((error: unknown) => {
    if (signal.aborted || !isTransient(error)) throw error;
    return `timed out waiting for ${reported}`;
  });
}

/** Cancels the failover unless the replicas are already promoted, and says what became of it. */
async function giveUp(client: OperationClient, { replicas }: FailoverVolumeResponse): Promise<string> {
  const control = await client.control();
  for (const { name: volume } of replicas) {
    try {
      await control.cancelVolumeOperation({ kind: "failover", volume }, { signal: client.signal });
      return "the failover failed and was cancelled";
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      if (error.code === "FailedPrecondition") return `the failover was not cancelled (${errorText(error)})`;
      if (error.code !== "NotFound")
        return `the failover is still pending, because "tsswarm volume cancel ${volume}" failed (${errorText(error)})`;
    }
  }
  return "the failover is no longer pending, but its tasks do not run";
}
