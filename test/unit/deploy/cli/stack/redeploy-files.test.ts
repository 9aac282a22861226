// Deploying a stack as it runs, as `env set` does, changes none of the mounts that `up` made and restarts nothing.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createDaemonClient } from "../../../../../deploy/client/client.ts";
import { exportRelease } from "../../../../../deploy/client/operations/release/export.ts";
import { deployStack, planStack } from "../../../../../deploy/client/operations/stack/deploy.ts";
import { systemClock as clock } from "../../../../../proto/base/clock.ts";
import { VERSION } from "../../../../../proto/model/levels.ts";
import { Action } from "../../../../../proto/model/service/stack.ts";
import { reportAnonymousVolumes } from "../../../../support/clusters/anonymous-volumes.ts";
import { BoundProject } from "./support/bound-project.ts";

const SERVICES = {
  web: ["./site:/site", "./conf:/conf:ro", "./app.ini:/app.ini", "/cache", "data:/data"],
  db: ["./site/db:/db"],
  sidecar: { volumes_from: ["web"] },
  agent: { volumes: ["./state:/state", "./agent.ini:/agent.ini"], deploy: { mode: "global" } },
};
const FILES = { "site/a": "1", "site/db/a": "1", "conf/a": "1", "app.ini": "1", "state/a": "1", "agent.ini": "1" };

async function assertUnchanged({ cluster }: BoundProject): Promise<void> {
  const { signal } = new AbortController();
  const local = (): Promise<never> =>
    Promise.resolve({ version: () => Promise.resolve({ version: VERSION }) } as never);
  const unused = (): Promise<never> => Promise.reject(new Error("only the managers are asked"));
  const calls = createDaemonClient({
    control: () => Promise.resolve(cluster.client),
    local,
    http: unused,
    signal,
  });
  const client = { ...calls, signal, clock, now: () => cluster.fake.nowMs };
  const state = (): unknown => [cluster.running(), cluster.fake.view.services.all().map(({ spec }) => spec)];
  const before = state();
  const request = { name: "shop", prepared: await exportRelease(client, { name: "shop" }, () => undefined) };
  const { dataChanges, steps } = await planStack(client, request, () => undefined);
  assert.deepEqual([steps.filter(({ action }) => action !== Action.KEEP), dataChanges], [[], undefined]);
  await deployStack(client, { ...request, detach: true }, () => undefined);
  cluster.fake.settle();
  assert.deepEqual(state(), before);
}

test("the exported stack is kept after each kind of change to its mounts", async (t) => {
  const project = new BoundProject(t, {}, FILES);
  project.edit(SERVICES, "volumes: {data: {}}\n");
  project.imageVolumes = { paths: ["/declared"] };
  await project.up();
  await assertUnchanged(project);
  reportAnonymousVolumes(project.cluster.fake, "/reported");
  await assertUnchanged(project);
  project.write({ "site/a": "2", "conf/a": "2", "app.ini": "2", "state/a": "2" });
  for (const flags of [["--keep=site/db"], ["--replace=site/db", "--replace=agent.ini"], ["--renew-anon-volumes"]]) {
    await project.up(...flags, "--yes");
    await assertUnchanged(project);
  }
  const { code, err } = await project.run(["rollback", "shop", "--to=1", "--yes"]);
  assert.equal(code, 0, err);
  await assertUnchanged(project);
});
