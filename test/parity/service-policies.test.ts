// Rules that span the service front ends: log options, what an update does with omitted settings, and the differences that remain.

import assert from "node:assert/strict";
import { test } from "node:test";
import { logConfigOf } from "../../proto/model/task/log-driver.ts";
import { EXTENSION_SETTINGS } from "../../deploy/docker/compose/schema/x-tsswarm.ts";
import { serviceSpecJson } from "../../deploy/docker/json/spec.ts";
import { FRONT_ENDS, type Requests, ServiceCluster, combined, created } from "./support/service-front-ends.ts";
import { SAMPLES, pair, requests, seconds } from "./support/service-samples.ts";

const driver = (name: string) => requests("--log-driver TaskTemplate.LogDriver.Name logging.driver", name);
const option = (key: string, value: string) =>
  requests("--log-opt TaskTemplate.LogDriver.Options logging.options", pair(key, value));

test("every front end stores any log option, with the same warning for one without effect", async () => {
  const cases: [Requests, object, RegExp][] = [
    [combined(option("tag", "x"), option("max-file", "2")), ["", { tag: "x", "max-file": "2" }], /^$/],
    [option("colour", "red"), ["", { colour: "red" }], /log option colour is ignored/],
    [
      combined(driver("none"), option("max-size", "1m")),
      ["none", { "max-size": "1m" }],
      /no effect with log driver none/,
    ],
    [combined(driver("syslog"), option("max-size", "10k")), ["syslog", { "max-size": "10k" }], /^$/],
  ];
  for (const [request, stored, warning] of cases)
    for (const frontEnd of FRONT_ENDS) {
      const cluster = await ServiceCluster.start();
      const config = logConfigOf((await cluster.create(frontEnd, request)).task.container);
      assert.deepEqual([config.driver, config.options], stored, frontEnd);
      assert.match(cluster.warnings, warning, frontEnd);
    }
});

test("every front end rejects a log driver that would send nothing", async () => {
  for (const request of [driver("fluentd"), driver("redsi"), combined(driver("syslog"), option("syslog-format", "x"))])
    for (const frontEnd of FRONT_ENDS) {
      await assert.rejects(created(frontEnd, request), /log driver \w+ cannot be used/, frontEnd);
    }
  const cluster = await ServiceCluster.start();
  await cluster.create("cli", {});
  await assert.rejects(cluster.run(["service", "update", "-d", "--log-driver=gelf", cluster.spec.name]), /gelf cannot/);
});

test("a service that has such a driver can be scaled, updated and rolled back", async () => {
  const cluster = await ServiceCluster.start();
  const { name } = await cluster.create("stack", { ...driver("fluentd"), stackFlags: ["--ignore=logging"] });
  assert.match(cluster.warnings, /log driver fluentd cannot be used/);
  cluster.finish();
  await cluster.run(["service", "scale", "-d", `${name}=2`]);
  await cluster.run(["service", "update", "-d", "--env-add=A=1", "--log-opt=tag=x", name]);
  await cluster.run(["service", "update", "-d", "--log-driver=local", name]);
  await cluster.run(["service", "rollback", "-d", name]);
  assert.deepEqual(logConfigOf(cluster.spec.task.container), { driver: "fluentd", options: { tag: "x" } });
});

test("service update adds a log option to the stored ones, and a new driver keeps only the limits", async () => {
  const cases: [Requests, string[], object][] = [
    [
      driver("journald"),
      ["--log-opt", "env=A"],
      { driver: "journald", options: { tag: "x", "max-file": "2", env: "A" } },
    ],
    [driver("json-file"), ["--log-driver", "local"], { driver: "local", options: { "max-file": "2" } }],
  ];
  for (const [request, cliUpdate, expected] of cases) {
    const cluster = await ServiceCluster.start();
    const created = combined(request, option("tag", "x"), option("max-file", "2"));
    assert.deepEqual(logConfigOf((await cluster.create("cli", { ...created, cliUpdate })).task.container), expected);
  }
});

// No task has to start, so every deploy completes.
const IDLE = { stack: { deploy: { replicas: 0 }, "x-tsswarm": {} } };

for (const { name, row, get } of EXTENSION_SETTINGS)
  test(`stack deploy resets x-tsswarm.${name} when it is absent${row.outputOnly ? ", and Docker's API keeps it" : ""}`, async () => {
    const isOwn = ({ good }: { good: Requests }) =>
      JSON.stringify(good.stack ?? {}).includes(`"x-tsswarm":{"${name}":`);
    const { good, needs = {} } = Object.values(SAMPLES).find(isOwn) ?? assert.fail("it has no sample");
    const unset = get(await created("stack", combined(needs, IDLE)));
    const cluster = await ServiceCluster.start();
    const value = get(await cluster.create("stack", combined(needs, IDLE, good)));
    assert.notDeepEqual(value, unset);
    cluster.finish();
    if (row.outputOnly === true) {
      await cluster.updateThroughApi(combined(needs, { api: { Labels: { changed: "yes" } } }));
      assert.deepEqual([cluster.spec.labels, get(cluster.spec)], [{ changed: "yes" }, value]);
    }
    await cluster.submitStack(combined(needs, IDLE));
    cluster.finish();
    assert.deepEqual(get(cluster.spec), unset);
  });

test("x-tsswarm.network_addresses is the ip option of --network: Docker's API keeps it and stack deploy resets it", async () => {
  const cluster = await ServiceCluster.start();
  const addresses = () => cluster.spec.task.networks[0]?.addresses;
  const request = {
    cli: ["--network=name=front,alias=web,ip=10.1.0.8,ip=10.1.0.9"],
    stack: { "x-tsswarm": { network_addresses: { front: ["10.1.0.8", "10.1.0.9"] } } },
  };
  assert.deepEqual(await cluster.create("stack", request), await created("cli", request));
  cluster.finish();
  await cluster.updateThroughApi({ api: { Labels: { changed: "yes" } } });
  assert.deepEqual(addresses(), ["10.1.0.8", "10.1.0.9"]);
  await cluster.submitStack({});
  cluster.finish();
  assert.deepEqual(addresses(), []);
});

test("a pids limit of -1 is unlimited everywhere", async () => {
  const request = requests("--limit-pids TaskTemplate.Resources.Limits.Pids deploy.resources.limits.pids", -1);
  for (const frontEnd of FRONT_ENDS) assert.equal((await created(frontEnd, request)).task.limits.pids, -1);
});

// Docker's clients spell out defaults that nobody chose, so the API and stack files store them as unset. The CLI stores what was typed,
// as its releases did: changing that would restart tasks when an old script runs again.
test("a default that is spelled out is stored differently but means the same", async () => {
  for (const request of [
    requests("--stop-grace-period TaskTemplate.ContainerSpec.StopGracePeriod stop_grace_period", seconds(10)),
    requests("--restart-delay TaskTemplate.RestartPolicy.Delay deploy.restart_policy.delay", seconds(5)),
    requests("--update-parallelism UpdateConfig.Parallelism deploy.update_config.parallelism", 1),
    requests("--mode Mode deploy.mode", { cli: "replicated-job", api: { ReplicatedJob: {} }, stack: "replicated-job" }),
  ]) {
    const [cli, api, stack] = [
      await created("cli", request),
      await created("api", request),
      await created("stack", request),
    ];
    assert.deepEqual(api, stack);
    assert.deepEqual(serviceSpecJson(cli), serviceSpecJson(api));
  }
});

test("only the CLI can set a monitor period or an OOM score of 0, because Docker's JSON treats 0 as absent", async () => {
  const request = combined(
    requests("--update-monitor UpdateConfig.Monitor deploy.update_config.monitor", seconds(0)),
    requests("--oom-score-adj TaskTemplate.ContainerSpec.OomScoreAdj oom_score_adj", 0),
  );
  for (const frontEnd of FRONT_ENDS) {
    const { task, update } = await created(frontEnd, request);
    const expected = frontEnd === "cli" ? 0 : undefined;
    assert.deepEqual([update.monitorMs, task.container.oomScoreAdj], [expected, expected], frontEnd);
  }
});
