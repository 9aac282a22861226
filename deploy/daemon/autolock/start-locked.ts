// Decides at startup whether this node must wait for its unlock key, and runs its known tasks meanwhile.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { type IdentityOptions, NodeIdentity, readPublicIdentity } from "../../../agent/index.ts";
import { errorText, preconditionError, unlessCode } from "../../../proto/base/errors.ts";
import { NodeAgent, type NodeAgentOptions } from "../membership/node-agent.ts";
import { currentAddresses } from "../addresses/own-addresses.ts";
import type { NodeAddresses } from "../addresses/config.ts";
import { type LockedPort, lockedPort } from "./locked-port.ts";
import { type NodeLock, lockedError } from "./node-lock.ts";

/** A manager that waits for its unlock key. */
export interface LockedNode {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly addresses: NodeAddresses;
  readonly nodeAgent: NodeAgent;
  readonly port: LockedPort;
  /** For `info`: that the node is locked, and what is wrong with its systemd credential. */
  readonly message: string;
}

/** Returns undefined if the node's files can be read now. Throws FailedPrecondition if they are corrupt. */
export async function startIfLocked(
  options: NodeAgentOptions,
  identity: IdentityOptions,
  signal: AbortSignal,
): Promise<LockedNode | undefined> {
  const { lock, logger } = options;
  await lock.disk.load();
  if (!lock.disk.exists) return undefined;
  const stored = await readPublicIdentity(identity.dir).catch((error: unknown) => {
    throw preconditionError(`invalid node identity in ${identity.dir}: ${errorText(error)}`);
  });
  if (stored === undefined) {
    // An init or join was interrupted. Manager state without an identity is reported elsewhere, and needs its lock.
    if (!existsSync(join(options.options.stateDir, "manager"))) await lock.release();
    return undefined;
  }
  if (!lock.disk.isLocked) return undefined;
  if (stored.info.role === "worker" && (await isReadable(identity))) {
    // A demotion or promotion was interrupted. A worker's manager state is removed without being read.
    await lock.release();
    return undefined;
  }
  const problem = await lock.unlockWithCredential(process.env);
  if (!isLocked(lock)) {
    logger.info("unlocked with the systemd credential");
    return undefined;
  }
  const message = [lockedError().message, problem].filter((text) => text !== "").join(" Also, ");
  logger.warn(`this manager is locked; its containers keep running. ${message}`);
  const { clusterId, nodeId } = stored.info;
  const addresses = await currentAddresses(identity.dir, options);
  // A manager that crashed while joining knows no others than those it joined through.
  const managers = [addresses.advertiseAddr, ...stored.managers];
  const nodeAgent = await NodeAgent.open(options, { clusterId, nodeId, addresses, managers }, signal);
  nodeAgent.start();
  const port = lockedPort(addresses.listenAddr, logger);
  await port.open();
  return { nodeId, clusterId, addresses, nodeAgent, port, message };
}

/** A call, so that the compiler does not reuse the value from before the unlock. */
function isLocked(lock: NodeLock): boolean {
  return lock.disk.isLocked;
}

async function isReadable(identity: IdentityOptions): Promise<boolean> {
  return (await NodeIdentity.load(identity).then(() => true, unlessCode("FailedPrecondition"))) ?? false;
}
