// Secrets as environment variables through each front end: what is stored, kept and rejected.

import assert from "node:assert/strict";
import { test } from "node:test";
import { apiSpecJson } from "../../deploy/docker/json/swarm/api-spec.ts";
import { valueAt } from "../../deploy/docker/json/swarm/json-paths.ts";
import { describeFileReferences } from "../../proto/model/secrets/files.ts";
import { variableValue } from "../../proto/model/secrets/variables.ts";
import { mapReferences } from "../../manager/mechanisms/secret-store/references.ts";
import { FileKind } from "../../proto/gen/files.ts";
import { LOCAL } from "../support/clusters/network-control.ts";
import { ServiceCluster, created } from "./support/service-front-ends.ts";

const BOTH = {
  cli: ["--secret=key", "--secret=source=key,env=A", "--secret=source=key,env=B"],
  stack: { secrets: ["key"], "x-tsswarm": { secret_env: { B: "key", A: "key" } } },
};
const targets = ({ spec }: ServiceCluster): string =>
  describeFileReferences(spec.task.container, "secret").join().replaceAll("key (version 1) -> ", "");

async function withBoth(): Promise<ServiceCluster> {
  const cluster = await ServiceCluster.start();
  await cluster.create("cli", BOTH);
  return cluster;
}

test("the flag and the stack key store the same, which only upgraded nodes run", async () => {
  const cluster = await withBoth();
  assert.equal(targets(cluster), "/run/secrets/key,$A,$B");
  assert.deepEqual(await created("stack", BOTH), cluster.spec);
});

test("--secret-rm removes one variable, or every use of a secret", async () => {
  const cluster = await withBoth();
  await cluster.run(["service", "update", "-d", "--secret-rm=A", "--secret-add=src=key,env=C", "shop_web"]);
  assert.equal(targets(cluster), "/run/secrets/key,$B,$C");
  await cluster.run(["service", "update", "-d", "--secret-rm=key", "shop_web"]);
  assert.equal(targets(cluster), "");
});

test("updates from an older client and through Docker's API keep the variables", async () => {
  const cluster = await withBoth();
  const { id, meta, spec } = cluster.service("shop_web");
  const older = mapReferences(spec, (each) => ({ ...each, env: undefined }));
  await cluster.control.updateService({ id, version: meta.version, spec: older, knowsFiles: true }, LOCAL);
  assert.deepEqual(cluster.spec.task, spec.task);
  const Secrets = valueAt(apiSpecJson(spec), ["TaskTemplate", "ContainerSpec", "Secrets"]) as [];
  assert.equal(Secrets.length, 1);
  await cluster.updateThroughApi({ api: { TaskTemplate: { ContainerSpec: { Secrets } } } });
  assert.deepEqual(cluster.spec.task, spec.task);
  await cluster.updateThroughApi({});
  assert.equal(targets(cluster), "$A,$B");
});

test("invalid references are rejected", async () => {
  const cluster = await ServiceCluster.start();
  await cluster.run(["secret", "create", "--template-driver=golang", "url", "-"], "{{.Node.ID}}");
  for (const [flags, error] of [
    ["--secret=src=key,env=", /such as DB_PASSWORD/],
    ["--secret=src=key,env=A=B", /such as DB_PASSWORD/],
    ["--secret=src=key,env=PATH", /cannot be secret/],
    ["--secret=src=key,env=A,target=a", /cannot have a target/],
    ["--secret=src=key,env=A,mode=0400", /cannot have a target/],
    ["--secret=src=key,env=A --env=A=1", /environment and secret key both set A/],
    ["--secret=src=url,env=A", /it is a template/],
    ["--config=src=key,env=A", /only a secret/],
    [Array.from({ length: 65 }, (_, index) => `--secret=src=key,env=A${index}`).join(" "), /at most 64/],
  ] as const)
    await assert.rejects(cluster.create("cli", { cli: flags.split(" ") }), error);
  const stack = { "x-tsswarm": { secret_env: { A: "other" } } };
  await assert.rejects(cluster.submitStack({ stack }), /undefined secret "other"/);
});

test("content that cannot be a value is rejected by set, create and deploy", async () => {
  const [used, unused] = [await withBoth(), await ServiceCluster.start()];
  for (const [data, error] of [
    [Buffer.from("a\0b"), /variable A of service shop_web: it has a NUL/],
    [Buffer.from("pâté", "latin1"), /not UTF-8/],
    [Buffer.alloc(16_385, "a"), /larger than 16 KiB/],
    [Buffer.from("\r\n"), /only line breaks/],
  ] as const) {
    const request = { kind: FileKind.SECRET, ref: "key", data };
    await assert.rejects(used.control.setFile(request, LOCAL), error);
    await unused.control.setFile(request, LOCAL);
    for (const frontEnd of ["cli", "stack"] as const) await assert.rejects(unused.create(frontEnd, BOTH), error);
  }
  assert.equal(used.fake.view.secrets.byName("key")[0]?.newest, 1);
});

test("a value loses only its byte order mark and trailing line breaks", () => {
  assert.equal(variableValue(Buffer.from("\uFEFF a=é\r\n{{b}} \r\n\n")), " a=é\r\n{{b}} ");
});
