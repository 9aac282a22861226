// The `doctor` check of user namespaces. A node runs other containers without them.

import { join } from "node:path";
import { type KernelCheck, usernsObstacle } from "../../../native/index.ts";
import { systemClock as clock } from "../../../proto/base/clock.ts";

/** Any range will do, because nothing runs in it. */
const ID_MAP = { uid: 2 ** 30, gid: 2 ** 30, size: 65_536 };

/** `dir` is the state directory or its nearest existing parent. Returns no check unless the user is root. */
export async function checkUserNamespaces(dir: string, signal: AbortSignal): Promise<readonly KernelCheck[]> {
  if (process.getuid?.() !== 0) return [];
  const probe = { dir: join(dir, `tsswarm-check-${process.pid}`), idMap: ID_MAP, clock };
  const obstacle = await usernsObstacle(probe, signal);
  const detail = obstacle ?? "user namespaces with idmapped mounts, used for --userns private";
  return [{ name: "userns", optional: true, ok: obstacle === undefined, detail }];
}
