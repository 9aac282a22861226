// The Stats handler: selects the nodes and services to query for current or historical resource usage.

import { invalid, isSwarmError } from "../../../proto/base/errors.ts";
import { StatsMessage, type StatsRequest } from "../../../proto/gen/figures.ts";
import { MINUTE_MS, STEPS_MAX } from "../../../proto/model/monitoring/stats.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { taskRoutesOf } from "../../../proto/model/routes/routes.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Store } from "../../persistence/store/store.ts";
import { queryEach } from "../../mechanisms/calls/query-nodes.ts";
import { findNode } from "../../lifecycle/nodes/nodes.ts";
import { findService } from "../../lifecycle/services/services.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";
import { RedisReadLimiter, redisStatsNodes } from "./redis.ts";
import { type NodeStatsDeps, type Source, statsOf } from "./node-stats.ts";

export interface StatsDeps extends NodeStatsDeps {
  readonly store: Store;
}

const REFS_MAX = 1_000;
const REF_LENGTH_MAX = 255;

/** Keyed by the stored object, so an entry ends with any change to its node. */
const recent = new WeakMap<NormalizedNode, { readonly message: StatsMessage; readonly atMs: number }>();

/** Throws NotFound for an unknown node, and for an unknown service unless a time range is given. */
export async function* stats(
  deps: StatsDeps,
  request: StatsRequest,
  { signal }: Pick<CallContext, "signal">,
): AsyncGenerator<StatsMessage, void, undefined> {
  check(request);
  const { range, withServices } = request;
  const view = deps.store.view();
  const named = request.serviceRefs.map((ref) => ({
    ref,
    service: range === undefined ? findService(view, ref) : ifThere(() => findService(view, ref)),
  }));
  const wanted = {
    range,
    withServices,
    ...(request.recent === true && { recent: true }),
    services: [...new Set(named.map(({ ref, service }) => service?.spec.name ?? ref))],
  };
  const { nodes: listed, oldestMs, warning } = await redisStatsNodes(deps, range, signal);
  const removed = listed.filter(({ id }) => view.nodes.get(id) === undefined);
  const sourcesOf = (ref: string): readonly Source[] => {
    const node = ifThere(() => findNode(view, ref));
    const former = removed.filter(({ id, name }) => id === ref || name === ref);
    return node === undefined && former.length > 0 ? former : [sourceOf(node ?? findNode(view, ref)), ...former];
  };
  const sources: readonly Source[] =
    request.nodeRefs.length === 0
      ? [...view.nodes.all().map(sourceOf), ...removed]
      : request.nodeRefs.flatMap(sourcesOf);
  const isAllNow = withServices && range === undefined && named.length === 0;
  const shown = isAllNow ? view.services.all() : named.flatMap(({ service }) => service ?? []);
  yield {
    ...StatsMessage.create({ oldestMs, warning }),
    services: shown.map(({ spec }) => spec.name),
    routedServices: shown.filter(({ spec }) => taskRoutesOf(spec).length > 0).map(({ spec }) => spec.name),
    unknownServices: named.flatMap(({ ref, service }) => (service === undefined ? ref : [])),
  };
  const turns = warning === "" ? new RedisReadLimiter() : undefined;
  const once = [...new Map(sources.map((source) => [source.id, source])).values()];
  const maxAgeMs = range === undefined && !withServices ? (request.maxAgeMs ?? 0) : 0;
  yield* queryEach(once, async (source) => {
    const node = maxAgeMs > 0 ? source.node : undefined;
    const known = node && recent.get(node);
    if (known !== undefined && deps.clock.monotonicMs() - known.atMs < maxAgeMs) return known.message;
    const message = await statsOf(deps, { source, wanted, turns }, signal);
    if (node !== undefined && message.warning === "") recent.set(node, { message, atMs: deps.clock.monotonicMs() });
    return message;
  });
}

function sourceOf(node: NormalizedNode): Source {
  return { id: node.id, name: nodeName(node), node };
}

function ifThere<T>(find: () => T): T | undefined {
  try {
    return find();
  } catch (error) {
    if (isSwarmError(error, "NotFound")) return undefined;
    throw error;
  }
}

function check({ nodeRefs, range, serviceRefs }: StatsRequest): void {
  const refs = [...nodeRefs, ...serviceRefs];
  if (refs.length > REFS_MAX || refs.some(({ length }) => length > REF_LENGTH_MAX))
    throw fieldError("refs", `at most ${REFS_MAX} names of up to ${REF_LENGTH_MAX} characters can be specified`);
  if (range === undefined) return;
  const { sinceMs, stepMs, untilMs } = range;
  if ([sinceMs, stepMs, untilMs].some((ms) => ms < 0 || ms % MINUTE_MS !== 0) || stepMs === 0 || untilMs <= sinceMs)
    throw fieldError("range", "the range must be in whole minutes and end after it begins");
  if ((untilMs - sinceMs) / stepMs > STEPS_MAX)
    throw invalid(`the range has more than ${STEPS_MAX} steps: choose a longer step or a shorter range`);
}
