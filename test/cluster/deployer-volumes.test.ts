// A deployer with a pattern and a quota manages volumes on other nodes, through a manager that is not the leader.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "depvol", managers: 2, workers: 0 });
const context = JSON.parse(
  await lab.run(..."user create ci --role deployer --stack pr-* --limit-volume-size 300m".split(" ")),
) as object;
const follower = (await lab.run("node", "inspect", "-f", "{{.ManagerStatus.Addr}}", "m2")).trim();
const env = { TSSWARM_CONTEXT_DATA: JSON.stringify({ ...context, endpoints: [`tcp://${follower}`] }) };
const FILE = `${lab.scratch}/app/compose.yml`;

async function ci(line: string, expected = 0): Promise<string> {
  const words = ["env", "-u", "TSSWARM_HOST", "-u", "TSSWARM_CONTEXT", `${BIN_DIR}/tsswarm`, ...line.split(" ")];
  const { code, stderr, stdout } = await lab.on("m2", words, { env });
  assert.equal(code, expected, `${line}: ${stderr}`);
  return code === 0 ? stdout : stderr;
}

test("a preview's volumes count against the quota until every copy has left the trash", async () => {
  const db = { image: "tsswarm/demo:1", stop_grace_period: "0s", volumes: ["data:/data"] };
  const volumes = { data: { driver_opts: { size: "128M", replicas: "2" } }, "pr-1_kept": { external: true } };
  mkdirSync(`${lab.scratch}/app`);
  writeFileSync(FILE, JSON.stringify({ services: { db }, volumes }));
  await lab.run("volume", "create", "pr-1_audit");
  await lab.run("volume", "create", "--label", "com.docker.stack.namespace=pr-1", "pr-1_kept");
  await ci(`up -f ${FILE} -p pr-1`);
  await lab.run("exec", "pr-1_db.1", "sh", "-c", "echo row > /data/rows");
  for (const plan of ["", " --plan"]) assert.match(await ci(`up -f ${FILE} -p pr-2${plan}`, 1), /would total 512MiB/);
  assert.equal(await ci("volume ls -q"), "pr-1_data\npr-1_kept\n");
  assert.equal(await ci("volume inspect -f {{.Options.size}} pr-1_data"), "128M\n");
  assert.match(await ci("volume rm pr-1_data pr-1_audit", 1), /in use by service pr-1_db.*pr-1_audit: no such volume/s);
  assert.match(await ci("volume ls --cluster"), /pr-1_data .* replica/);
  await ci(`down -v -f ${FILE} -p pr-1`);
  assert.equal(await ci("volume ls --cluster -q"), "pr-1_kept\n");
  assert.match(await ci(`up -f ${FILE} -p pr-2 --plan`, 1), /MiB of that is in the trash/);
  assert.match(await ci("trash purge -y pr-1", 1), /requires the admin role/);
  await lab.run("trash", "purge", "-y", "pr-1");
  await ci(`up -f ${FILE} -p pr-2 --plan`);
  await ci("volume rm pr-1_kept");
  assert.equal(await ci("volume ls --cluster -q"), "");
  assert.equal((await lab.run("volume", "ls", "--cluster", "-q")).trim(), "pr-1_audit");
  assert.match(await lab.run("audit"), /ci .*volume-rm +pr-1_data/);
});
