// Reads from Redis the capsules that no node has returned.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { CapsulesMessage, CapsulesRequest } from "../../../proto/gen/control.ts";
import { newestIn } from "../../../proto/model/archive-use.ts";
import type { Archive } from "../../../proto/model/archive.ts";
import {
  CAPSULE_LIST,
  type WholeCapsule,
  archivedCapsule,
  capsuleSeries,
  isWantedCapsule,
} from "../../../proto/model/capsules.ts";

interface Asked {
  readonly request: CapsulesRequest;
  /** IDs of the tasks already returned. Tasks found in Redis are added. */
  readonly shown: Set<string>;
  readonly max: number;
}

const ALL = { sinceMs: 0, untilMs: Infinity, newestFirst: true } as const;

export async function archivedCapsules(archive: Archive, asked: Asked, signal: AbortSignal): Promise<CapsulesMessage> {
  const { max, request } = asked;
  const capsules: WholeCapsule[] = [];
  try {
    for await (const found of listed(archive, asked, signal)) {
      if (capsules.length === max)
        return {
          capsules,
          warning: request.withLog ? "" : "Redis has older capsules than these: use a filter to see them",
        };
      const whole = request.withLog ? await newestIn(archive, capsuleSeries(found.capsule.taskId), signal) : undefined;
      capsules.push((whole && archivedCapsule(whole)) ?? found);
    }
    const lost = await archive.lostIn(CAPSULE_LIST, ALL, signal);
    return { capsules, warning: lost === 0 ? "" : `${lost} capsules never reached Redis` };
  } catch (error) {
    signal.throwIfAborted();
    if (!isSwarmError(error)) throw error;
    return { capsules, warning: `only the capsules stored on nodes are shown: ${error.message}` };
  }
}

async function* listed(archive: Archive, { request, shown }: Asked, signal: AbortSignal): AsyncGenerator<WholeCapsule> {
  for await (const page of archive.read(CAPSULE_LIST, ALL, signal)) {
    for (const found of page.flatMap((record) => archivedCapsule(record) ?? [])) {
      const { capsule, nodeId, nodeName } = found;
      const isOfNode = nodeId.startsWith(request.nodeRef) || nodeName === request.nodeRef;
      if (!isOfNode || !isWantedCapsule(capsule, request) || shown.has(capsule.taskId)) continue;
      shown.add(capsule.taskId);
      yield found;
    }
  }
}
