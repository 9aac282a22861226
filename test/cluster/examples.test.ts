// Deploys the stacks of docs/examples/README.md unchanged, with stand-in images, and checks what each one does.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { TaskState } from "../../proto/model/task/state.ts";
import { ROOT } from "../support/source-tree.ts";
import { eventually } from "./support/timeouts.ts";
import { postgresStandIn, prometheusStandIn } from "./support/example-images.ts";
import { openTestLab } from "./support/test-lab.ts";

const ENV = { POSTGRES_IMAGE: "postgres:stand-in", PROMETHEUS_IMAGE: "prometheus:stand-in", SCHEDULE: "* * * * *" };

const images = { [ENV.POSTGRES_IMAGE]: postgresStandIn(), [ENV.PROMETHEUS_IMAGE]: prometheusStandIn() };
const lab = await openTestLab({ name: "exampl", workers: 1, metrics: true });
for (const [name, { archive, changes }] of Object.entries(images)) {
  await writeFile(`${lab.scratch}/image.tar`, archive);
  await lab.run("import", ...changes.map((change) => `--change=${change}`), `${lab.scratch}/image.tar`, name);
}
await writeFile(`${lab.scratch}/password`, "c3dvcmRmaXNo+/\n");
await lab.run("secret", "create", "db_password", `${lab.scratch}/password`);

async function deploy(example: string, stack: string): Promise<void> {
  const args = ["up", "-q", "-f", `${ROOT}/docs/examples/${example}/stack.yml`, "-p", stack];
  const { code, stderr } = await lab.tsswarm("m1", args, { env: ENV });
  assert.deepEqual({ code, stderr }, { code: 0, stderr: "" });
}

const visit = (node: string) => lab.http("m1", `http://${lab.address(node)}:8080/`);

test("a request to any node's published port is stored in PostgreSQL", async () => {
  await deploy("web-postgres", "app");
  assert.equal(await visit("m1"), "visits: 1\n");
  assert.equal(await visit("w1"), "visits: 2\n");
});

// The job is deployed early, so that the following tests run while it waits for the next minute.
test("the job is deployed with its schedule", async () => {
  await lab.run("node", "update", "--label-add", "backup=true", "w1");
  await deploy("scheduled-job", "backup");
  assert.match(await lab.run("service", "inspect", "--pretty", "backup_dump"), /\* \* \* \* \*.*Europe\/Berlin/s);
});

test("the data survives replacing the database task", async () => {
  const [before] = await lab.untilRunning("app_db", 1);
  await lab.run("service", "update", "--force", "app_db");
  const [after] = await lab.untilRunning("app_db", 1);
  assert.notEqual(after?.id, before?.id);
  assert.equal(await visit("m1"), "visits: 3\n");
});

test("Prometheus has a tsswarm metric from each node", async () => {
  await deploy("monitoring", "monitoring");
  const nodes = await eventually(
    async () => {
      const body = await lab.http("m1", `http://${lab.address("w1")}:9090/api/v1/query?query=tsswarm_build_info`);
      const { data } = JSON.parse(body ?? "{}") as { data?: { result: { metric: { instance: string } }[] } };
      return data?.result.length === 2 ? data.result.map(({ metric }) => metric.instance) : undefined;
    },
    () => "tsswarm_build_info has two series",
    { stepMs: 250 },
  );
  assert.deepEqual(nodes.sort(), ["m1", "w1"]);
});

test("the job runs at the start of a minute and dumps the visits on the labeled node", async () => {
  const first = await lab.until((view) => {
    const tasks = view.tasks("backup_dump");
    if (!tasks.some(({ status }) => status.state === TaskState.COMPLETE)) return undefined;
    return Math.min(...tasks.map(({ meta }) => meta.createdAtMs));
  });
  assert.ok(first % 60_000 < 5_000, `the first task was created at ${new Date(first).toISOString()}`);
  const read = ["run", "--rm", "-v", "backup_dumps:/dumps", "tsswarm/demo:1", "sh", "-c", "cat /dumps/*.sql"];
  assert.match((await lab.tsswarm("w1", read)).stdout, /^COPY public\.visits .*\n(\d{4}-.*\n){2,3}\\\.$/m);
});

test("the stacks and the secret can be removed", async () => {
  for (const stack of ["backup", "app", "monitoring"]) await lab.run("stack", "rm", stack);
  await lab.run("secret", "rm", "db_password");
  assert.equal(await lab.run("service", "ls", "-q"), "");
});
