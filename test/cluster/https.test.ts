// Two commands turn a service into an HTTPS site, with a certificate from pebble and real routers.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { after, test } from "node:test";
import { startLabPebble } from "../http/support/pebble.ts";
import { openTestLab } from "./support/test-lab.ts";

const HOST = "shop.example.com";

const lab = await openTestLab({ name: "https", workers: 1 });
const pebble = await startLabPebble(lab.lab, { router: "w1" });
after(() => pebble.stop());

/** Returns the status and the target of a redirect. */
async function request(router: string, url: string, caFile: string): Promise<string> {
  const { stderr, stdout } = await lab.on("m1", [
    ...["curl", "-sS", "--noproxy", "*", "--max-time", "20", "--cacert", caFile, "-o", "/dev/null"],
    ...["--connect-to", `::${lab.address(router)}:`, "-w", "%{http_code} %{redirect_url}", url],
  ]);
  return `${stdout}${stderr}`.trim();
}

test("a routed service gets a certificate that every router serves, and HTTP is redirected", async () => {
  await lab.run("swarm", "update", ...pebble.flags);
  await lab.run("swarm", "update", "--acme-email", "ops@example.com", "--acme-agree-tos");
  const created = await lab.run(
    ...["service", "create", "--name", "shop", "--route", `${HOST}:80`],
    ...["--route", "host=shop.internal,port=80,tls=internal"],
    ...["--autoscale", "min=2,max=20,requests=100", "tsswarm/demo:1"],
  );
  assert.match(created, /served at https:\/\/shop\.example\.com/);
  const internalCa = `${lab.scratch}/internal.pem`;
  await writeFile(internalCa, await lab.run("route", "ca"));
  for (const router of ["m1", "w1"]) {
    assert.equal(await request(router, `https://${HOST}/`, pebble.rootFile), "200");
    assert.equal(await request(router, "https://shop.internal/", internalCa), "200");
    assert.match(
      await request(router, `http://${HOST}/a?b`, pebble.rootFile),
      /^30[18] https:\/\/shop\.example\.com\/a\?b$/,
    );
  }
  assert.equal(pebble.issued(), 1);
  assert.match(await lab.run("route", "ls"), /shop\.example\.com .*valid/);
});
