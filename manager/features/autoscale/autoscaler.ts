// Supplies the autoscaling advisor with the routers' reports and the nodes' stats, and wakes the passes when it finds a
// service to scale. Without an autoscaled service, it has no timer and queries no node.

import { FiguresOpen } from "../../../proto/gen/figures.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import type { StreamFrame } from "../../../proto/gen/streams.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { type Advisor, REVIEW_MS } from "./advisor.ts";
import { type NodeQueryDeps, queryNode } from "../../mechanisms/calls/query-nodes.ts";
import type { RouterReports } from "../../mechanisms/routing/reports.ts";
import type { Store } from "../../persistence/store/store.ts";
import { WorkerLoop } from "../../persistence/store/worker-loop.ts";

/** A node takes up to a second to measure. */
const RESPONSE_TIMEOUT_MS = 3_000;
/** With more nodes than this, each is queried less often. */
const QUERIES_PER_REVIEW = 64;
const REVIEWS_PER_QUERY_MAX = 3;

export interface AutoscalerOptions extends NodeQueryDeps {
  readonly store: Store;
  readonly advisor: Advisor;
  readonly routers: Pick<RouterReports, "subscribe" | "routerIds">;
  readonly wakePasses: () => void;
}

export class Autoscaler {
  readonly #options: AutoscalerOptions;
  #measured: ReadonlyMap<string, ReadonlySet<string>> = new Map();

  constructor(options: AutoscalerOptions) {
    this.#options = options;
  }

  /** Runs until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { advisor, clock, routers, store, wakePasses } = this.#options;
    for (const service of store.view().services.all()) advisor.track(service);
    const unsubscribe = routers.subscribe((nodeId, report) => {
      if (advisor.takeReport(store.view(), { nodeId, report }, clock.now())) wakePasses();
    });
    const loop = new WorkerLoop(this.#options);
    const running = loop.run(signal, {
      onCommit: (events) => {
        for (const { kind, object } of events) if (kind === "service") advisor.track(object);
        if (!advisor.isEmpty) loop.wake();
      },
      step: (stop) => this.#review(loop, stop),
    });
    await running.finally(unsubscribe);
  }

  async #review(loop: WorkerLoop, signal: AbortSignal): Promise<void> {
    const { advisor, clock, routers, store, wakePasses } = this.#options;
    const view = store.view();
    this.#measured = advisor.measuredServices(view);
    for (const nodeId of this.#measured.keys()) loop.start(nodeId, (stop) => this.#poll(nodeId, stop));
    if (advisor.isEmpty) return;
    if (advisor.review(view, routers.routerIds(), clock.now())) wakePasses();
    await clock.sleep(REVIEW_MS, signal);
    loop.wake();
  }

  /** Resolves once the node has no task to measure. */
  async #poll(nodeId: string, signal: AbortSignal): Promise<void> {
    const { clock, store } = this.#options;
    for (let names = this.#measured.get(nodeId); names !== undefined; names = this.#measured.get(nodeId)) {
      const periodMs = REVIEW_MS * Math.min(REVIEWS_PER_QUERY_MAX, Math.ceil(this.#measured.size / QUERIES_PER_REVIEW));
      const nextMs = clock.monotonicMs() + periodMs;
      const node = store.view().nodes.get(nodeId);
      if (node?.status.state === NodeStatus_State.READY) await this.#measure(node, [...names], signal);
      await clock.sleep(Math.max(0, nextMs - clock.monotonicMs()), signal);
    }
  }

  /** A failure leaves the node's tasks without stats, which prevents scaling down and which `why` reports. */
  async #measure(node: NormalizedNode, services: readonly string[], signal: AbortSignal): Promise<void> {
    const { advisor, clock } = this.#options;
    const take = (frame: StreamFrame["frame"]): boolean => {
      if (frame?.$case === "figures") advisor.usage.add(node.id, frame.value.tasks, clock.now());
      return true;
    };
    const kind = { $case: "figures", value: FiguresOpen.create({ services }) } as const;
    await queryNode(this.#options, { node, kind, ms: RESPONSE_TIMEOUT_MS, take }, signal);
  }
}
