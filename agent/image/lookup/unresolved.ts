// Decides whether nodes may resolve a name themselves after its registry has failed to. They may if none of them could
// run an outdated image or another one than the rest. Pure.

import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { TagOnNode } from "../../../proto/gen/blobs.ts";
import type { ResolveImageResponse } from "../../../proto/gen/local.ts";
import { registryOfImage } from "../../../proto/model/image/reference.ts";
import * as say from "./messages.ts";

export interface Unresolved {
  readonly name: string;
  readonly error: unknown;
  /** What services run under the name, and this node's pulled copy, best first. */
  readonly known: readonly string[];
  /** The name on the other nodes. */
  readonly elsewhere: readonly TagOnNode[];
  /** The leader pins or rejects a deployer's image in any case. */
  readonly isCheckedLater: boolean;
}

export type Verdict = Pick<ResolveImageResponse, "pinsLater" | "warning"> & {
  /** Why no service may switch to the name. */
  readonly rejection?: string;
};

export function verdictOn({ elsewhere, error, isCheckedLater, known, name }: Unresolved): Verdict {
  const failure = errorText(error);
  const reject = (rejection: string): Verdict => ({ warning: "", rejection: `${failure}\n${rejection}` });
  const tags = elsewhere.flatMap(({ hostname, tag }) => (tag === undefined ? [] : { ...tag, hostname }));
  const { loaded = [], pulled = [] } = Object.groupBy(tags, ({ isLocal }) => (isLocal ? "loaded" : "pulled"));
  const copy = known[0] ?? pulled[0]?.digest;
  if (copy !== undefined) return reject(say.mayBeOlder(name, copy));
  // Each architecture has its own image.
  for (const same of Map.groupBy(loaded, ({ architecture }) => architecture).values()) {
    const kinds = new Map(same.map(({ digest, hostname, imageId }) => [imageId ?? digest, hostname]));
    if (kinds.size > 1) return reject(say.differsOnNodes(name, [...kinds.values()]));
  }
  if (loaded.length > 0) return { warning: say.loadedOnWorkers(name) };
  // Docker Hub denies access to unknown names, and offline clusters never reach it.
  const mayExist = !isSwarmError(error, "NotFound") && registryOfImage(name) !== "docker.io";
  if (mayExist && !isCheckedLater) return reject(say.notLookedUp(name));
  return { warning: say.notFound(name, failure), pinsLater: true };
}
