// Joins the host with a single-use token. The token travels only on standard input, because other users of the host can
// read a command line, and it is revoked unless the join succeeds.

import { abortable, withDeadline } from "../../../../../proto/base/abort.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { SwarmError, errorText, invalid, isSwarmError } from "../../../../../proto/base/errors.ts";
import { asWarning } from "../../../../../proto/base/warning.ts";
import { NodeRole, NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";
import { reportLabeled } from "../../../operation.ts";
import { createJoinToken } from "../../swarm/join-token.ts";
import { type AddNodeRequest, checkAddress } from "./request.ts";
import { type Run, clusterStep } from "./steps.ts";

/** Long enough for every step before the join to reach its time limit. */
const TOKEN_LIFETIME_MS = 90 * 60_000;
const JOIN_MS = 300_000;
const REVOKE_MS = 10_000;

const ROLES = { [NodeRole.WORKER]: "worker", [NodeRole.MANAGER]: "manager" } as const;
const AVAILABILITIES = {
  [NodeSpec_Availability.ACTIVE]: "active",
  [NodeSpec_Availability.PAUSE]: "pause",
  [NodeSpec_Availability.DRAIN]: "drain",
} as const;

/** The role and the availability as flags spell them, with their defaults. */
export function settingNames({ availability = NodeSpec_Availability.ACTIVE, role = NodeRole.WORKER }: AddNodeRequest): {
  readonly role: "worker" | "manager";
  readonly availability: string;
} {
  if (!(role in ROLES)) throw invalid(`invalid role "${role}": use a value of NodeRole`);
  if (!(availability in AVAILABILITIES))
    throw invalid(`invalid availability "${availability}": use a value of NodeSpec_Availability`);
  return { role: ROLES[role], availability: AVAILABILITIES[availability] };
}

/** The addresses that were specified, as arguments of `swarm join`. */
export function addressFlags({ advertiseAddr, dataPathAddr, listenAddr }: AddNodeRequest): readonly string[] {
  const flags = { "advertise-addr": advertiseAddr, "listen-addr": listenAddr, "data-path-addr": dataPathAddr };
  return Object.entries(flags).flatMap(([name, value]) => (value === undefined ? [] : [`--${name}=${value}`]));
}

/** The join is the last change to the host, so this rejects a typing error before anything is installed. */
export function checkJoinSettings(request: AddNodeRequest): void {
  settingNames(request);
  for (const name of ["advertiseAddr", "listenAddr", "dataPathAddr"] as const) {
    const address = request[name];
    try {
      if (address !== undefined) checkAddress(address);
    } catch (error) {
      throw invalid(`invalid ${name} "${address}": ${errorText(error)}`);
    }
  }
}

/**
 * The managers check the caller's permission, their own versions and the labels when they create a token. So the token
 * is created before `use` changes the host.
 */
export async function withJoinToken<T>(run: Run, use: (token: string) => Promise<T>): Promise<T> {
  const { role } = settingNames(run.request);
  const limits = { role, lifetimeMs: TOKEN_LIFETIME_MS, uses: 1, labels: run.request.labels ?? {} };
  const { id, token } = await clusterStep(run, "token", (limited) => createJoinToken(limited, limits));
  try {
    return await use(token);
  } catch (error) {
    await revoke(run, id);
    throw isSwarmError(error) ? new SwarmError(error.code, error.message.replaceAll(token, "[token]")) : error;
  }
}

/** The token must also be revoked after an abort, so this ignores the client's signal. */
async function revoke({ client, onProgress }: Run, id: string): Promise<void> {
  try {
    await withDeadline({ clock: systemClock, ms: REVOKE_MS, what: "the request" }, async (signal) => {
      const control = await abortable(client.control(), signal);
      const request = (): Promise<unknown> => control.revokeJoinToken({ ref: id }, { signal });
      // Whatever stopped the operation may also have closed the connection to the manager. A second call reconnects.
      await request().catch(request);
    });
  } catch (error) {
    const text = `the join token was not revoked (${errorText(error)}); run "tsswarm swarm token revoke ${id}"`;
    reportLabeled(onProgress, [asWarning("token-not-revoked", text)]);
  }
}

export async function join(
  { host, request }: Run,
  { managerAddr, token }: { readonly managerAddr: string; readonly token: string },
): Promise<void> {
  const args = [...addressFlags(request), `--availability=${settingNames(request).availability}`, managerAddr];
  const fix = `check the address flags, and that the host can reach the manager at ${managerAddr} (TCP)`;
  await host.must('tsswarm swarm join --token-file - "$@"', { args, input: token, timeoutMs: JOIN_MS, fix });
}
