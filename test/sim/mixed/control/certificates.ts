// Orders the routes' certificates from a model ACME server. In the end, every router must have one for every host.

import { theCluster } from "../../../../manager/persistence/store/lookups.ts";
import type { ReadTx } from "../../../../manager/persistence/store/tx.ts";
import { AcmeConfig } from "../../../../proto/gen/route-specs.ts";
import type { NormalizedCertificate } from "../../../../proto/model/routes/certificates.ts";
import { routesOf } from "../../../../proto/model/routes/routes.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import type { FakeDns } from "../../../unit/manager/features/certificates/fake-dns.ts";
import type { Command, Feature, World } from "../feature.ts";
import { AcmeServer } from "./acme-server.ts";
import { DNS_JOB } from "./dns-job.ts";
import type { Router } from "./router.ts";
import { everySecond } from "./leader-calls.ts";

export function certificates(world: World, routers: readonly Router[], dns: FakeDns): Feature {
  const server = new AcmeServer(world, routers, dns);
  const inUse = (view: ReadTx): readonly NormalizedCertificate[] =>
    view.certificates.all().filter(({ unusedSinceMs }) => unusedSinceMs === 0);
  const retry: Command = async ({ control, running, store }) => {
    for (const { failure, host } of inUse(store.view()))
      if ((failure?.retryAtMs ?? 0) > running.process.clock.now()) await control.retryCertificate({ host }, LOCAL);
  };
  // The backoff takes minutes, and the last deploy may add a host whose order failed earlier.
  everySecond(world, async (leader) => world.isFaulty() || retry(leader));
  return {
    fill: (store) =>
      store.update((tx) => {
        const cluster = theCluster(tx);
        const acme = {
          ...AcmeConfig.create({ agreeTos: true }),
          dns: { job: DNS_JOB, domains: ["b.example.com"], resolvers: [] },
        };
        tx.clusters.update({ ...cluster, spec: { ...cluster.spec, acme } });
      }),
    manager: {
      acme: (clock) => ({
        openAcme: ({ keyPem }, signal) => Promise.resolve(server.session(clock, keyPem, signal)),
        queryDns: (question) => Promise.resolve(dns.answer(question)),
        lookup: () => Promise.resolve(["192.0.2.1"]),
      }),
    },
    commands: [retry],
    restored: () => server.excuse(),
    look: (view) => {
      for (const { host } of view.certificates.all())
        if (view.certificates.byHost(host).length > 1) world.fail(`${host} has two certificates`);
    },
    phases: {
      "certificate: requested": (view) => inUse(view).some(({ chainPem, order }) => chainPem === "" && !order),
      "certificate: ordered": (view) => inUse(view).some(({ challengeToken, order }) => order && challengeToken === ""),
      "certificate: challenged": (view) => inUse(view).some(({ challengeToken }) => challengeToken !== ""),
      "certificate: failed": (view) => inUse(view).some(({ failure }) => failure !== undefined),
    },
    restProblem: (view) => {
      const open = inUse(view).find((each) => each.order ?? each.failure ?? each.challengeToken);
      if (open !== undefined) return `the order for ${open.host} has not ended: ${open.failure?.message ?? ""}`;
      const hosts = view.services.all().flatMap(({ spec }) => routesOf(spec).flatMap((route) => route.hosts));
      for (const { nodeId, table } of routers) {
        const served = [...table.routing.certificate.values()].flatMap(({ chainPem, host }) => (chainPem ? host : []));
        if (served.sort().join() !== hosts.sort().join())
          return `router ${nodeId} has certificates for ${served.join()} instead of ${hosts.join()}`;
      }
      return undefined;
    },
  };
}
