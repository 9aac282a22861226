// Reads from Redis the capsules that no node has returned.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { CapsulesMessage, CapsulesRequest } from "../../../../proto/gen/control.ts";
import { newestRecord } from "../../../../proto/model/redis/helpers.ts";
import type { RecordSink } from "../../../../proto/model/redis/sink.ts";
import {
  CAPSULE_LIST,
  type NormalizedCapsule,
  capsuleFromRecord,
  capsuleSeries,
  matchesCapsuleQuery,
} from "../../../../proto/model/monitoring/capsules.ts";

interface CapsuleQuery {
  readonly request: CapsulesRequest;
  /** IDs of the tasks already returned. Tasks found in Redis are added. */
  readonly shown: Set<string>;
  readonly max: number;
}

const ALL = { sinceMs: 0, untilMs: Infinity, newestFirst: true } as const;

export async function redisCapsules(
  redis: RecordSink,
  requested: CapsuleQuery,
  signal: AbortSignal,
): Promise<CapsulesMessage> {
  const { max, request } = requested;
  const capsules: NormalizedCapsule[] = [];
  try {
    for await (const found of listed(redis, requested, signal)) {
      if (capsules.length === max)
        return {
          capsules,
          warning: request.withLog
            ? ""
            : asWarning("list-truncated", "Redis has older capsules than these: use a filter to see them"),
        };
      const whole = request.withLog
        ? await newestRecord(redis, capsuleSeries(found.capsule.taskId), signal)
        : undefined;
      capsules.push((whole && capsuleFromRecord(whole)) ?? found);
    }
    const lost = await redis.lostIn(CAPSULE_LIST, ALL, signal);
    return {
      capsules,
      warning: lost === 0 ? "" : asWarning("records-missing", `${lost} capsules never reached Redis`),
    };
  } catch (error) {
    signal.throwIfAborted();
    if (!isSwarmError(error)) throw error;
    return {
      capsules,
      warning: asWarning("records-missing", `only the capsules stored on nodes are shown: ${error.message}`),
    };
  }
}

async function* listed(
  redis: RecordSink,
  { request, shown }: CapsuleQuery,
  signal: AbortSignal,
): AsyncGenerator<NormalizedCapsule> {
  for await (const page of redis.read(CAPSULE_LIST, ALL, signal)) {
    for (const found of page.flatMap((record) => capsuleFromRecord(record) ?? [])) {
      const { capsule, nodeId, nodeName } = found;
      const isOfNode = nodeId.startsWith(request.nodeRef) || nodeName === request.nodeRef;
      if (!isOfNode || !matchesCapsuleQuery(capsule, request) || shown.has(capsule.taskId)) continue;
      shown.add(capsule.taskId);
      yield found;
    }
  }
}
