// Certificates in a real cluster: a leader that dies during orders, a stack's own certificate, and what users see.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { after, test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { makeCertificates } from "../support/registry/certificates.ts";
import { startLabPebble } from "./support/pebble.ts";

const DEMO = "tsswarm/demo:1";
const EAB_KEY = Buffer.alloc(32, 7).toString("base64url");

const lab = await openTestLab({ name: "acme", managers: 3, workers: 0, heartbeatPeriodMs: 1_000 });
const pebble = await startLabPebble(lab.lab, { router: "m3", eabKeys: { team: EAB_KEY }, rejectedNoncePercent: 15 });
after(() => pebble.stop());
lab.entryNode = "m2";

async function isVerified(host: string, caFile: string): Promise<true | undefined> {
  const curl = ["curl", "-sf", "--noproxy", "*", "--max-time", "10", "--cacert", caFile];
  const { code } = await lab.on("m2", [...curl, "--connect-to", `::${lab.address("m3")}:`, `https://${host}/`]);
  return code === 0 || undefined;
}

function untilVerified(host: string, caFile: string): Promise<true> {
  return eventually(
    () => isVerified(host, caFile),
    () => `https://${host} is verified by ${caFile}`,
  );
}

test("the ACME flags are stored and shown without the EAB key", async () => {
  const flags = [...pebble.flags, "--acme-eab-kid", "team", "--acme-eab-key-file", "-"];
  const { code, stderr } = await lab.tsswarm("m2", ["swarm", "update", ...flags], { input: `${EAB_KEY}\r\n` });
  assert.match(`${code} ${stderr}`, /^0 ACME stays off/);
  await lab.run("swarm", "update", "--acme-agree-tos");
  await lab.run("swarm", "update", "--task-history-limit", "4");
  const info = await lab.run("info");
  assert.match(info, /ACME:\n +Enabled: +true\n +Directory: +https:\/\/10\.77\.0\.1:14000\/dir\n +EAB Key ID: +team\n/);
  assert.ok(!info.includes(EAB_KEY));
});

test("a host that the CA cannot reach fails the command, and why explains it", async () => {
  const create = ["service", "create", "--name", "lost", "--route", "nowhere.example.com:80", DEMO];
  const { code, stderr } = await lab.tsswarm("m2", create);
  assert.match(`${code} ${stderr}`, /^1 .*nowhere\.example\.com has no certificate: .*the CA reports/s);
  assert.match(stderr, /the change is saved/);
  assert.match(await lab.run("why", "lost"), /^lost: nowhere\.example\.com has no certificate: .*next attempt at/);
  assert.match(await lab.run("route", "retry", "nowhere.example.com"), /^Retrying/);
  await lab.remove("lost");
});

test("a stack's own certificate is served, and renewed by the next deploy", async () => {
  const host = "own.example.com";
  const file = `${lab.scratch}/stack.yml`;
  const web = `{ image: "${DEMO}", x-tsswarm: { routes: ["${host}:80,cert=tls"] } }`;
  await writeFile(file, `services: { web: ${web} }\nsecrets: { tls: { file: ./tls.pem } }\n`);
  for (const release of [1, 2]) {
    const { caPem, server } = await makeCertificates({ names: [host] });
    await writeFile(`${lab.scratch}/tls.pem`, `${server.keyPem}\n\n${server.certPem}\n`.replaceAll("\n", "\r\n"));
    await writeFile(`${lab.scratch}/ca${release}.pem`, caPem);
    await lab.run("stack", "deploy", "-c", file, "site");
    await untilVerified(host, `${lab.scratch}/ca${release}.pem`);
  }
  assert.match((await lab.tsswarm("m2", ["secret", "rm", "site_tls"])).stderr, /in use .*site_web/);
  await lab.run("stack", "rm", "site");
});

test("each host gets one certificate although the leader dies during the orders", async () => {
  const hosts = Array.from({ length: 8 }, (_, index) => `h${index}.example.com`);
  const nodes = await lab.run("node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}");
  assert.match(nodes, /m1 Leader/);
  await lab.create("shop", "--route", `${hosts.map((host) => `host=${host}`).join()},port=80`, DEMO);
  await eventually(
    () => pebble.issued() > 0 || undefined,
    () => "pebble issues a certificate",
  );
  await lab.kill("m1");
  await lab.start("m1");
  for (const host of hosts) await untilVerified(host, pebble.rootFile);
  assert.equal(pebble.issued(), hosts.length);
  const events = await lab.run("events", "--since", "10m", "--until", "0s", "--filter", "type=certificate");
  assert.match(events, /certificate issued .*name=h7\.example\.com/);
});

test("turning ACME off keeps the certificates in service", async () => {
  await lab.run("swarm", "update", "--acme-off");
  assert.doesNotMatch(await lab.run("info"), /ACME/);
  assert.match(await lab.run("why", "shop"), /h0\.example\.com expires at .*ACME is not set up/);
  assert.ok(await isVerified("h0.example.com", pebble.rootFile));
});
