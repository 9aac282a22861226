// This node's user namespaces: whether it supports them, and which containers get one.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { type IdMap, removeTree, viewStopped } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { SwarmError, errorText, invalid } from "../../../proto/base/errors.ts";
import { USERNS_HOST, USERNS_MODES, USERNS_PRIVATE } from "../../../proto/model/task/userns.ts";
import { DEFAULT_ID_MAP, remapRange } from "./range.ts";

export interface UserNamespaces {
  readonly idMap: IdMap;
  /** Whether containers get one unless they ask for the host's. */
  readonly isDefault: boolean;
  /** Why this node cannot create them, if it cannot. */
  readonly obstacle: string | undefined;
}

interface NodeOptions {
  readonly stateDir: string;
  /** The value of --userns-remap, if it is set. */
  readonly usernsRemap?: string | undefined;
  readonly clock: Clock;
}

/** Throws if `usernsRemap` is invalid or cannot work on this node. */
export async function openUserNamespaces(options: NodeOptions, signal: AbortSignal): Promise<UserNamespaces> {
  const { usernsRemap } = options;
  const isDefault = usernsRemap !== undefined;
  const idMap = isDefault ? await remapRange(usernsRemap) : DEFAULT_ID_MAP;
  const obstacle = await probe(options, idMap, signal);
  if (isDefault && obstacle !== undefined)
    throw new SwarmError("FailedPrecondition", `cannot use --userns-remap: ${obstacle}`);
  return { idMap, isDefault, obstacle };
}

/** Returns undefined for the host's user namespace. Throws if the mode is invalid or this node cannot provide it. */
export function idMapFor(mode: string, node: UserNamespaces | undefined): IdMap | undefined {
  if (!USERNS_MODES.includes(mode)) throw invalid(`invalid user namespace mode "${mode}": use private or host`);
  if (mode === USERNS_HOST || (mode !== USERNS_PRIVATE && node?.isDefault !== true)) return undefined;
  if (node?.obstacle !== undefined)
    throw new SwarmError("FailedPrecondition", `${node.obstacle}; to run without one, use --userns host`);
  return node?.idMap ?? DEFAULT_ID_MAP;
}

/** Mounts an empty root as a container's would be. Tests set TSSWARM_TEST_NO_USERNS to make that fail. */
async function probe({ clock, stateDir }: NodeOptions, idMap: IdMap, signal: AbortSignal): Promise<string | undefined> {
  const dir = join(stateDir, "userns-probe");
  const layer = join(dir, "layer");
  const tried = process.env["TSSWARM_TEST_NO_USERNS"] === "1" ? { ...idMap, size: 0 } : idMap;
  try {
    await mkdir(layer, { recursive: true, mode: 0o700 });
    const root = { dir, layers: [layer], mounts: [], workingDir: "/", isReadOnly: false, idMap: tried };
    await (await viewStopped(root, clock, signal)).close();
    return undefined;
  } catch (error) {
    signal.throwIfAborted();
    // The daemon must start on a full disk. A container that cannot get its namespace fails anyway.
    if (isDiskFull(error) || /no space left|quota exceeded/i.test(errorText(error))) return undefined;
    const reason = errorText(error).replace(/^cannot open the container's files: |, or --userns host$/g, "");
    return (
      `this node cannot create a user namespace (${reason}); that needs Linux 5.19 or later, ` +
      `user.max_user_namespaces above 0, and ${stateDir} on ext4, XFS or btrfs`
    );
  } finally {
    await removeTree(dir);
  }
}
