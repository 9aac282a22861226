// Everything that runs only on the leader: the passes, the dispatcher, and the workers and calls of all features. A new
// instance is created for each term, so no state carries over.

import { type SwarmError, unavailable } from "../../../proto/base/errors.ts";
import { Group } from "../../../proto/base/task-group.ts";
import type { NodeCaService } from "../../../proto/gen/ca.ts";
import type { RaftMembershipService } from "../../../proto/gen/raft.ts";
import type { MetricFamily } from "../../../proto/model/monitoring/metrics.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import { nodeCaHandlers } from "../../mechanisms/ca/handlers.ts";
import type { ClusterControl } from "../../mechanisms/calls/cluster-control.ts";
import { createControl } from "../../control/create-control.ts";
import { type DeployerImageHandlers, deployerImageHandlers } from "../../features/image-transfers/deployer-calls.ts";
import { Dispatcher } from "../../mechanisms/dispatcher/dispatcher.ts";
import { ImageSources } from "../../mechanisms/dispatcher/images/sources.ts";
import { authoredStore, withAuthors } from "../../mechanisms/calls/authors.ts";
import { ReconcileLoop } from "./reconcile-loop.ts";
import { linearizableControl, linearizableWrites } from "./linearizable.ts";
import { membershipHandlers } from "../../lifecycle/membership/handlers.ts";
import { authorizeControl } from "../../control/authorize-control.ts";
import type { LeaderServicesOptions } from "./options.ts";
import type { Worker } from "../../mechanisms/registration/feature.ts";
import { assembleTerm } from "./assemble-term.ts";
import { MANAGER_FEATURES } from "../../features/catalog.ts";

export class LeaderServices {
  readonly control: ClusterControl;
  readonly dispatcher: Dispatcher;
  readonly imageSources: ImageSources;
  readonly deployerImages: DeployerImageHandlers;
  readonly nodeCa: Handlers<NodeCaService>;
  readonly membership: Handlers<RaftMembershipService>;
  readonly #options: LeaderServicesOptions;
  readonly #passes: ReconcileLoop;
  readonly #workers: readonly Worker[];
  readonly #over: AbortController = new AbortController();

  constructor(options: LeaderServicesOptions) {
    const { log, logger, store } = options;
    const { deps, dispatcher, passes } = assembleTerm(options);
    this.#options = options;
    this.#passes = passes;
    this.dispatcher = dispatcher;
    this.imageSources = deps.sources;
    this.deployerImages = deployerImageHandlers(deps);
    this.#workers = MANAGER_FEATURES.flatMap(({ workers }) => workers?.(deps) ?? []);

    // Only calls have authors, so the workers get the plain store.
    const calls = { ...deps, store: authoredStore(store, deps.leaderId) };
    const nodeCa = nodeCaHandlers({ ...calls, logger: logger.child("ca") });
    const membership = membershipHandlers({ ...calls, logger: logger.child("members") });
    this.control = linearizableControl(withAuthors(authorizeControl(createControl(calls), calls)), { log, store });
    this.nodeCa = linearizableWrites(withAuthors(nodeCa), { log, store });
    this.membership = linearizableWrites(withAuthors(membership), { log, store });
  }

  get term(): number {
    return this.#options.term;
  }

  /** Aborts when this manager loses leadership or stops. */
  get signal(): AbortSignal {
    return this.#over.signal;
  }

  metrics(): readonly MetricFamily[] {
    return this.#passes.metrics();
  }

  /** Stops `run` and ends the streams that this leader serves. */
  end(reason: SwarmError): void {
    this.#over.abort(reason);
  }

  /** Resolves after `end`. Rejects if an assertion fails, or in strict mode if a pass fails. */
  async run(): Promise<void> {
    const group = new Group(this.signal);
    for (const worker of this.#workers) group.spawn(worker);
    group.spawn((stop) => this.#passes.run(stop));
    group.spawn((stop) => this.dispatcher.run(stop));
    try {
      await group.join();
    } finally {
      this.end(unavailable("the manager is stopping"));
    }
  }
}
