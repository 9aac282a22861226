// A store with the control API, the leader's passes and its certificate issuer. Leaders can be replaced at any point.

import assert from "node:assert/strict";
import { CertificateIssuer, type IssuerOptions } from "../../../manager/features/certificates/issuer.ts";
import { certificateStatus } from "../../../manager/mechanisms/routing/certificates/status.ts";
import type { ClusterControl } from "../../../manager/mechanisms/calls/cluster-control.ts";
import { createControl } from "../../../manager/control/create-control.ts";
import { ReconcileLoop } from "../../../manager/app/leader/reconcile-loop.ts";
import { StallClock } from "../../../manager/operations/stall-clock.ts";
import type { Store } from "../../../manager/persistence/store/store.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import { Group } from "../../../proto/base/task-group.ts";
import { UpdateClusterRequest } from "../../../proto/gen/control.ts";
import { Service } from "../../../proto/gen/objects.ts";
import { AcmeConfig, RouteConfig } from "../../../proto/gen/route-specs.ts";
import type { CertificateStatus } from "../../../proto/gen/routes.ts";
import { normalizeService } from "../../../proto/model/objects.ts";
import type { NormalizedCertificate } from "../../../proto/model/routes/certificates.ts";
import { memoryStore, webSpec } from "../manager/cluster-state.ts";
import { LOCAL } from "./network-control.ts";
import { leaderDefaults } from "./leader-defaults.ts";

export const HOST = "shop.example.com";

export type LeaderSetup = Pick<IssuerOptions, "openAcme"> &
  Partial<Pick<IssuerOptions, "store" | "routers" | "lookup" | "queryDns">>;

export class CertificateCluster {
  readonly store: Store;
  readonly control: ClusterControl;
  readonly #clock: Clock;
  readonly #random = seededRandom(7);
  #leader: Group | undefined;

  constructor(clock: Clock, store: Store = memoryStore(clock)) {
    [this.#clock, this.store] = [clock, store];
    this.control = createControl({
      ...leaderDefaults(),
      store,
      clock,
      random: seededRandom(8),
      members: () => [],
      rotateTokens: (rootCa) => rootCa,
      streams: { connect: () => assert.fail("no stream is wanted here") },
    });
  }

  /** Replaces the leader. */
  async lead(setup: LeaderSetup): Promise<void> {
    await this.stop();
    const deps = { store: this.store, clock: this.#clock, random: this.#random, logger: silentLogger };
    const issuer = new CertificateIssuer({
      ...deps,
      routers: { routerIds: () => ["n1"], untilCertificateServed: () => Promise.resolve([]) },
      lookup: () => Promise.resolve(["192.0.2.1"]),
      queryDns: () => assert.fail("no DNS query is expected"),
      ...setup,
    });
    this.#leader = new Group(new AbortController().signal);
    this.#leader.spawn((signal) =>
      new ReconcileLoop({ ...deps, stallClock: new StallClock(), strict: true }).run(signal),
    );
    this.#leader.spawn((signal) => issuer.run(signal));
  }

  /** Rejects if the leader has failed. */
  async stop(): Promise<void> {
    this.#leader?.stop();
    await this.#leader?.join();
  }

  /** Creates or changes a service without tasks, bypassing validation. A route's host defaults to HOST. */
  route(id: string, ...routes: readonly Partial<RouteConfig>[]): Promise<void> {
    const list = routes.map((route) => ({ ...RouteConfig.create(), hosts: [HOST], port: 80, ...route }));
    const mode = { $case: "replicated", value: { replicas: 0 } } as const;
    const spec = { ...webSpec(), name: id, mode, routes: { routes: list } };
    return this.store.update((tx) => {
      const stored = tx.services.get(id);
      tx.services[stored ? "update" : "create"](normalizeService({ ...(stored ?? Service.create({ id })), spec }));
    });
  }

  remove(id: string): Promise<void> {
    return this.store.update((tx) => tx.services.remove(id));
  }

  /** Replaces the ACME settings. */
  async setAcme(settings: Partial<AcmeConfig>, acmeEabKey?: string): Promise<void> {
    const { meta, spec } = this.store.view().clusters.all()[0] ?? assert.fail("there is no cluster");
    const change = {
      version: meta.version,
      spec: { ...spec, acme: { ...AcmeConfig.create(), ...settings } },
      acmeEabKey,
    };
    await this.control.updateCluster({ ...UpdateClusterRequest.create(), ...change }, LOCAL);
  }

  certificate(host: string = HOST): NormalizedCertificate | undefined {
    return this.store.view().certificates.byHost(host)[0];
  }

  status(route: Partial<RouteConfig> = {}, host: string = HOST): CertificateStatus {
    return certificateStatus(this.store.view(), { ...RouteConfig.create(), ...route }, host, this.#clock.now());
  }
}
