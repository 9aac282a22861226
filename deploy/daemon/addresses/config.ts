// Stores the node's configured addresses in a small JSON file, which is replaced atomically.

import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { SwarmError, errorText } from "../../../proto/base/errors.ts";
import { readJsonFile } from "../../../proto/base/json-file.ts";

export interface NodeAddresses {
  /** This and advertiseAddr are host:port. */
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  /** The IP address for overlay traffic. Empty to use the advertised address. */
  readonly dataPathAddr: string;
  /**
   * The advertise address as the user gave it: an address, an interface, or empty. If the daemon chose among several
   * addresses, this is the chosen interface.
   */
  readonly askedAddr?: string;
}

const FILE = "addresses.json";

/** Returns null if this node is not in a cluster. Throws FailedPrecondition if the file is unreadable or invalid. */
export async function readAddresses(dir: string): Promise<NodeAddresses | null> {
  const path = join(dir, FILE);
  const addresses = await readJsonFile(path, {
    bestEffort: true,
    decode: ({ listenAddr, advertiseAddr, dataPathAddr, askedAddr }) => {
      if (typeof listenAddr !== "string" || typeof advertiseAddr !== "string") throw new Error("a field is missing");
      if (typeof dataPathAddr !== "string") throw new Error("the data path address is not a string");
      const known = { listenAddr, advertiseAddr, dataPathAddr };
      return typeof askedAddr === "string" ? { ...known, askedAddr } : known;
    },
    onDamaged: (cause) => {
      const message = `${path} cannot be used (${errorText(cause)}); restore it, or run \`tsswarm swarm leave --force\` and join again`;
      throw new SwarmError("FailedPrecondition", message, { cause });
    },
  });
  return addresses ?? null;
}

export async function writeAddresses(dir: string, addresses: NodeAddresses): Promise<void> {
  await mkdir(dir, { recursive: true, mode: 0o700 });
  await writeAtomic(join(dir, FILE), `${JSON.stringify(addresses, null, 2)}\n`, { sync: "data" });
}

/**
 * Deletes all cluster state: the identity and addresses, the Raft log, the agent's journal and task containers.
 * Node-local state stays.
 */
export async function removeClusterState(stateDir: string): Promise<void> {
  // The certificate goes first, so that a crash cannot leave a member with part of its state.
  for (const name of ["node/cert.pem", "manager", "agent", "containers", "node"]) {
    await rm(join(stateDir, name), { recursive: true, force: true });
  }
}
