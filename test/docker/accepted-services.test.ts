// Checks that dockerd and tsswarmd both accept the unusual services of the unit tests, and reject the same others.
// tsswarm also rejects those with a setting that Docker accepts and does not apply.

import assert from "node:assert/strict";
import { test } from "node:test";
import { ACCEPTED_SERVICES, serviceBody } from "../support/fixtures/accepted-services.ts";
import { openDaemons } from "./support/differential.ts";

const daemons = await openDaemons("accept");

for (const name of ["docker", "tsswarm"] as const) {
  const api = daemons[name];

  test(`${name} accepts unusual services`, async () => {
    await api.ok("POST /networks/create", { Name: "app", Driver: "overlay" });
    await api.ok("POST /networks/create", { Name: "inner", Driver: "overlay", Internal: true });
    for (const [title, { change, isRejected }] of Object.entries(ACCEPTED_SERVICES)) {
      const expected = name === "tsswarm" && isRejected === true ? 400 : 201;
      assert.equal((await api.call("POST /services/create", serviceBody("web", change))).status, expected, title);
      if (expected === 201) await api.ok("DELETE /services/web");
    }
  });

  test(`${name} rejects a subnet with host bits, and one mount point twice`, async () => {
    const network = { Name: "bits", Driver: "overlay", IPAM: { Config: [{ Subnet: "10.9.9.1/24" }] } };
    assert.equal((await api.call("POST /networks/create", network)).status, 400);
    const Mounts = ["one", "two"].map((Source) => ({ Type: "volume", Source, Target: "/data" }));
    const service = serviceBody("web", { TaskTemplate: { ContainerSpec: { Image: "tsswarm/demo:1", Mounts } } });
    assert.equal((await api.call("POST /services/create", service)).status, 400);
  });
}
