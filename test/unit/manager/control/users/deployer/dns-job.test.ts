// Only admins may change the cluster's DNS job, even in a deployer's stack.

import { test } from "node:test";
import { AcmeConfig } from "../../../../../../proto/gen/route-specs.ts";
import { addCluster } from "../../../../../support/manager/cluster-state.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { shop, web } from "../../../../deploy/docker/compose/support/project.ts";
import { Bench, assertDenied, service } from "./support/bench.ts";

test("a deployer cannot create, change or remove the service that the ACME settings name", async () => {
  const bench = await Bench.open();
  const acme = AcmeConfig.create({ dns: { job: "SHOP_web" } });
  await addCluster(bench.fake.store, { acme });
  const denial = /the cluster's DNS job, so this requires the admin role/;
  await assertDenied(bench.create(service()), denial);
  await bench.createAsAdmin(service());
  await assertDenied(bench.update(service({ image: "web:2" })), denial);
  await assertDenied(bench.submit(shop(web("command: [other]")).spec), denial);
  await assertDenied(bench.ci.removeService({ ref: "shop_web" }, LOCAL), denial);
});
