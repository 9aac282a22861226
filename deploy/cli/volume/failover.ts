// `tsswarm volume failover`: promotes a replica, and waits until the tasks run on it.

import type { Command } from "commander";
import { systemClock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { printDuration } from "../../../proto/base/units.ts";
import type { FailoverVolumeResponse, GetFailoverResponse } from "../../../proto/gen/volumes.ts";
import { type Context, print, warn } from "../context.ts";
import { nodeRef } from "../../client/operations/node/ref.ts";

const POLL_MS = 200;
const WAIT_MAX_MS = 600_000;
/** The leader retries what has failed, so an error must last this long to end the wait. */
const ERROR_MAX_MS = 10_000;

interface Options {
  readonly node?: string;
  readonly force?: boolean;
  readonly plan?: boolean;
  readonly detach?: boolean;
}

export function addFailover(command: Command, context: Context): void {
  command
    .command("failover")
    .description("Promote a replica of a volume whose home is lost, giving up the changes that it has not received")
    .argument("<volume>")
    .option("--node <string>", "Promote the replica on this node instead of the freshest one")
    .option("-f, --force", "Confirm that the old node is off, although its task has not reported an exit")
    .option("--plan", "Show what would be promoted and lost, without changing anything")
    .option("-d, --detach", "Exit immediately instead of waiting for the tasks to run")
    .action((name: string, options: Options) => failover(context, name, options));
}

async function failover(context: Context, name: string, options: Options): Promise<void> {
  const { detach = false, force = false, node = "", plan = false } = options;
  const { signal } = context;
  const control = await context.control();
  const request = { name, nodeRef: await nodeRef(context, node), force, dryRun: true };
  const planned = await control.failoverVolume(request, { signal });
  const isPlan = plan || planned.needsForce !== "";
  const result = isPlan ? planned : await control.failoverVolume({ ...request, dryRun: false }, { signal });
  const { hostname, needsForce, replicas, services, warnings } = result;
  for (const replica of replicas) {
    const age = printDuration(Math.ceil(replica.ageMs / 1_000) * 1_000);
    const [verb, loss] = isPlan ? ["Would promote", "would be"] : ["Promoting", "are"];
    print(context, `${verb} the replica of ${replica.name} on ${hostname}. Changes of the last ${age} ${loss} lost.`);
  }
  for (const warning of warnings) warn(context, `WARNING: ${warning}`);
  if (needsForce !== "" && !plan) throw new SwarmError("FailedPrecondition", needsForce);
  if (needsForce !== "") warn(context, `WARNING: ${needsForce}`);
  if (plan || detach) return;
  const failure = await waitUntilInUse(context, result);
  if (failure !== undefined) throw new SwarmError("FailedPrecondition", `${await giveUp(context, result)}: ${failure}`);
  const users = services.length === 0 ? "current copy" : `home of ${services.join(", ")}`;
  print(context, `Volume ${name} on node ${hostname} is now the ${users}.`);
}

/** Returns the reason if the wait fails. */
async function waitUntilInUse(
  context: Context,
  { nodeId, replicas }: FailoverVolumeResponse,
): Promise<string | undefined> {
  const { signal } = context;
  const control = await context.control();
  const request = { nodeId, names: replicas.map(({ name }) => name) };
  const startMs = context.now();
  let [shown, fineAtMs] = ["", startMs];
  for (;;) {
    const { error, waitingFor } = await control.getFailover(request, { signal }).catch(whileUnavailable);
    if (error === "" && waitingFor === "") return undefined;
    if (error === "") fineAtMs = context.now();
    if (context.now() - fineAtMs >= ERROR_MAX_MS) return error;
    if (context.now() - startMs >= WAIT_MAX_MS) return `timed out waiting for ${waitingFor}`;
    if (error === "" && waitingFor !== shown) warn(context, `Waiting for ${waitingFor}...`);
    shown = waitingFor;
    await systemClock.sleep(POLL_MS, signal);
  }
}

function whileUnavailable(error: unknown): GetFailoverResponse {
  if (!isSwarmError(error, "Unavailable")) throw error;
  return { waitingFor: `a manager (${errorText(error)})`, error: "" };
}

/** Cancels the failover unless the replicas are already promoted, and says what became of it. */
async function giveUp(context: Context, { replicas }: FailoverVolumeResponse): Promise<string> {
  const control = await context.control();
  for (const { name: volume } of replicas) {
    try {
      await control.cancelVolumeOperation({ kind: "failover", volume }, { signal: context.signal });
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
