// What a node remembers besides its identity: the addresses it was told to use. One small JSON file, replaced atomically.

import { mkdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { writeAtomic } from "../../proto/base/durable.ts";
import { SwarmError, errorText } from "../../proto/base/errors.ts";

export interface NodeAddresses {
  /** host:port, as is the next. */
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  /** Bare; where packets of overlay networks go. Empty: where the advertised address is. */
  readonly dataPathAddr: string;
  /** The advertised address as it was asked for: an address, an interface, or nothing. Absent in files of 0.1.0. */
  readonly askedAddr?: string;
}

const FILE = "addresses.json";

/** Null where this node belongs to no cluster. Throws FailedPrecondition when the file is there and cannot be used. */
export async function readAddresses(dir: string): Promise<NodeAddresses | null> {
  const path = join(dir, FILE);
  try {
    const parsed = JSON.parse(await readFile(path, "utf8")) as Partial<NodeAddresses>;
    // A node of a version before data path addresses has none in its file.
    const { listenAddr, advertiseAddr, dataPathAddr = "", askedAddr } = parsed;
    if (typeof listenAddr !== "string" || typeof advertiseAddr !== "string") throw new Error("a field is missing");
    if (typeof dataPathAddr !== "string") throw new Error("the data path address is no text");
    const known = { listenAddr, advertiseAddr, dataPathAddr };
    return typeof askedAddr === "string" ? { ...known, askedAddr } : known;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw new SwarmError(
      "FailedPrecondition",
      `${path} cannot be used (${errorText(error)}); restore it, or run \`tsswarm swarm leave --force\` and join again`,
      { cause: error },
    );
  }
}

export async function writeAddresses(dir: string, addresses: NodeAddresses): Promise<void> {
  await mkdir(dir, { recursive: true, mode: 0o700 });
  await writeAtomic(join(dir, FILE), `${JSON.stringify(addresses, null, 2)}\n`, { sync: "data" });
}

/** Forgets the cluster: identity and addresses, manager's log, agent's journal, tasks' containers. What is the machine's stays. */
export async function forgetCluster(stateDir: string): Promise<void> {
  for (const folder of ["manager", "agent", "containers", "node"]) {
    await rm(join(stateDir, folder), { recursive: true, force: true });
  }
}
