// DNS-01 in a real cluster, with the RFC 2136 example, BIND and pebble.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { after, test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { ROOT } from "../support/source-tree.ts";
import { nsupdateArchive, startLabBind } from "./support/bind.ts";
import { SWITCH_ADDRESS, startLabPebble } from "./support/pebble.ts";

const DEMO = "tsswarm/demo:1";
const zones = { "example.test": "* CNAME balancer.acme.test.", "acme.test": "_acme-challenge.app CNAME app.proofs" };
const keyOf = (byte: number): string =>
  `key "acme" { algorithm hmac-sha256; secret "${Buffer.alloc(32, byte).toString("base64")}"; };\n`;

const lab = await openTestLab({ name: "acmdns", workers: 0 });
const pebble = await startLabPebble(lab.lab, { dnsServer: `${SWITCH_ADDRESS}:53` });
after(() => pebble.stop());
const bind = await startLabBind(lab.lab, { dir: lab.scratch, key: keyOf(1), zones });
after(() => bind.stop());

async function storeKey(command: "create" | "set", byte: number): Promise<void> {
  await writeFile(`${lab.scratch}/key`, keyOf(byte));
  await lab.run("secret", command, "dns_key", `${lab.scratch}/key`);
}

async function statusOf(url: string): Promise<string> {
  const curl = ["curl", "-s", "--noproxy", "*", "-m10", "-o/dev/null", "-w%{http_code}", "--cacert", pebble.rootFile];
  return (await lab.on("m1", [...curl, "--connect-to", `::${lab.address("m1")}:`, url])).stdout;
}

function create(name: string, route: string): Promise<string> {
  return lab.run("service", "create", "--name", name, "--update-monitor", "1ms", "--route", route, DEMO);
}

test("the example deploys without running, and becomes the DNS job", async () => {
  await writeFile(`${lab.scratch}/image.tar`, nsupdateArchive());
  await lab.run("import", `${lab.scratch}/image.tar`, "nsupdate:1");
  await storeKey("create", 2);
  const deploy = ["up", "--resolve-image=never", "-f", `${ROOT}/docs/examples/dns-rfc2136/stack.yml`, "-p", "dns"];
  const { code, stderr } = await lab.tsswarm("m1", deploy, { env: { DNS_SERVER: SWITCH_ADDRESS } });
  assert.equal(code, 0, stderr);
  await lab.run("swarm", "update", "--acme-dns-job", "dns_update", "--acme-dns-resolver", SWITCH_ADDRESS);
  await lab.run("swarm", "update", ...pebble.flags, "--acme-agree-tos", "--acme-dns-domain", "Example.test.,acme.test");
  assert.match(
    await lab.run("info"),
    /DNS Job: +dns_update\n +DNS Domains: +example\.test, acme\.test\n +DNS Resolvers/,
  );
});

test("a wrong key fails the command, and the right one gets a certificate through a CNAME", async () => {
  await assert.rejects(
    create("app", "app.acme.test:80"),
    /failed to set app\.proofs\.acme\.test: .*service logs dns_update/,
  );
  assert.match(await lab.run("why", "app"), /has no certificate: the DNS job failed/);
  const { stderr, stdout } = await lab.tsswarm("m1", ["service", "logs", "dns_update"]);
  assert.match(stdout + stderr, /BADSIG|tsig/i);
  await storeKey("set", 1);
  await eventually(
    async () => (await statusOf("https://app.acme.test/")) === "200" || undefined,
    () => `the certificate is served: ${pebble.log()}`,
  );
});

test("a wildcard and its apex get certificates, and a host under it shares one", async () => {
  await create("any", "host=*.example.test,host=example.test,port=80,tls=acme");
  assert.match(await create("preview", "pr-1.example.test:80"), /served at https:\/\/pr-1\.example\.test/);
  for (const host of ["example.test", "x.example.test", "pr-1.example.test"])
    assert.deepEqual([await statusOf(`https://${host}/`), await statusOf(`http://${host}/`)], ["200", "308"], host);
  assert.equal(pebble.issued(), 3);
  for (const zone of Object.keys(zones))
    await eventually(
      async () => /^(?!.*TXT).*SOA/s.test(await bind.transfer(zone)) || undefined,
      () => `${zone} has no TXT record`,
    );
});
