// Joins the host with a single-use token, which travels only on standard input and is revoked unless the join succeeds.

import { abortable, withDeadline } from "../../../../proto/base/abort.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { SwarmError, errorText, isSwarmError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { type Context, warn } from "../../context.ts";
import { labelsOf } from "../../options.ts";
import { createJoinToken } from "../../swarm/stored-tokens.ts";
import { type AddOptions, addressFlags } from "./options.ts";
import type { RemoteHost } from "./remote-host.ts";
import { clusterStep } from "./steps.ts";

/** Long enough for every step before the join to reach its time limit. */
const TOKEN_LIFETIME_MS = 90 * 60_000;
const JOIN_MS = 300_000;
const REVOKE_MS = 10_000;

/** Creating the token first also checks the caller's permission, the managers' versions and the labels. */
export async function withJoinToken<T>(
  context: Context,
  options: AddOptions,
  use: (token: string) => Promise<T>,
): Promise<T> {
  const limits = {
    role: options.role ?? "worker",
    lifetimeMs: TOKEN_LIFETIME_MS,
    uses: 1,
    labels: labelsOf(options.label),
  };
  const { id, token } = await clusterStep(context, "token", (limited) => createJoinToken(limited, limits));
  try {
    return await use(token);
  } catch (error) {
    await revoke(context, id);
    throw isSwarmError(error) ? new SwarmError(error.code, error.message.replaceAll(token, "[token]")) : error;
  }
}

/** Ignores the context's signal, so that it also works after Ctrl-C. */
async function revoke(context: Context, id: string): Promise<void> {
  try {
    await withDeadline({ clock: systemClock, ms: REVOKE_MS, what: "the request" }, async (signal) => {
      const control = await abortable(context.control(), signal);
      const request = (): Promise<unknown> => control.revokeJoinToken({ ref: id }, { signal });
      // Whatever stopped the command may also have closed the connection to the manager. A second call reconnects.
      await request().catch(request);
    });
  } catch (error) {
    warn(
      context,
      asWarning(
        "token-not-revoked",
        `WARNING: the join token was not revoked (${errorText(error)}); run "tsswarm swarm token revoke ${id}"`,
      ),
    );
  }
}

export async function join(
  host: RemoteHost,
  {
    managerAddr,
    options,
    token,
  }: { readonly managerAddr: string; readonly options: AddOptions; readonly token: string },
): Promise<void> {
  const args = [...addressFlags(options), `--availability=${options.availability ?? "active"}`, managerAddr];
  const fix = `check the address flags, and that the host can reach the manager at ${managerAddr} (TCP)`;
  await host.must('tsswarm swarm join --token-file - "$@"', { args, input: token, timeoutMs: JOIN_MS, fix });
}
