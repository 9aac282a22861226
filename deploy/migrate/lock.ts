// Keeps two migrate commands from running at once. Each node holds the lock for as long as a call is open, so a command
// that is killed leaves none behind.

import { childSignal } from "../../proto/base/abort.ts";
import { SwarmError, isSwarmError } from "../../proto/base/errors.ts";
import { systemRandom } from "../../proto/base/random.ts";
import { newId } from "../../proto/model/ids.ts";
import type { OperationClient } from "../client/operation.ts";
import { type Host, all } from "./hosts.ts";

const RETRY_MS = 500;
/** The lock of a command that was just killed needs this long to be released. */
const ATTEMPTS_MAX = 6;

/** A node that restarts loses the lock. If another command takes it meanwhile, `run` is aborted. */
export async function whileLocked<T>(
  client: OperationClient,
  hosts: readonly Host[],
  run: (locked: OperationClient) => Promise<T>,
): Promise<T> {
  using holding = childSignal(client.signal);
  const { signal } = holding;
  const token = newId(systemRandom);
  const hold = async ({ daemon }: Host, onTried: () => void): Promise<void> => {
    if (daemon === undefined) {
      onTried();
      return;
    }
    for (let denials = 0; ;) {
      try {
        for await (const _ of (await daemon.local()).lockMigration({ token }, { signal })) onTried();
      } catch (error) {
        if (!isSwarmError(error, "AlreadyExists")) onTried();
        else if (++denials === ATTEMPTS_MAX) throw error;
      }
      await client.clock.sleep(RETRY_MS, signal);
    }
  };
  const tried = (host: Host): Promise<void> =>
    new Promise((resolve) => {
      hold(host, resolve).catch((error: unknown) => {
        holding.abort(error);
        resolve();
      });
    });
  try {
    await all(hosts, tried);
    signal.throwIfAborted();
    return await run({ ...client, signal });
  } finally {
    holding.abort(new SwarmError("Cancelled", "the migration has ended"));
  }
}
