// Tests the CLI's warnings about mounts that can lose data, against a real control API.

import assert from "node:assert/strict";
import { test } from "node:test";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { Image } from "../../../../../proto/gen/local.ts";
import { LOCAL, refusal } from "../../../../support/clusters/network-control.ts";
import { runCommand, type CommandSetup } from "../../../../support/cli/run-command.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { shop, web } from "../../docker/compose/support/project.ts";

const DIGEST = `sha256:${"a".repeat(64)}`;
const CONFIG = Buffer.from(JSON.stringify({ config: { Volumes: { "/var/lib/db": {} } } }));

/**
 * The image "here" is on the node and "remote" is only in a registry. Both declare /var/lib/db. Other images are
 * unknown.
 */
const local: NonNullable<CommandSetup["local"]> = {
  inspectImage: ({ ref }) =>
    ref.startsWith("here")
      ? Promise.resolve({ image: { ...Image.create(), configJson: CONFIG } })
      : Promise.reject(new SwarmError("NotFound", ref)),
  resolveImage: ({ reference, withVolumes }) => {
    const isKnown = withVolumes === true && reference.startsWith("remote");
    return Promise.resolve({
      digest: DIGEST,
      platforms: [],
      warning: "",
      volumes: isKnown ? { paths: ["/var/lib/db"] } : undefined,
    });
  },
};

/** Runs `service LINE` and returns its stderr. */
function commandsOf({ client }: StackCluster): (line: string) => Promise<string> {
  return async (line) => {
    const { code, err } = await runCommand(["service", ...line.split(" ")], {
      local,
      control: client,
      env: { DOCKER_CONFIG: "/nowhere" },
    });
    assert.equal(code, 0, err);
    return err;
  };
}

const created = (flags: string): Promise<string> => commandsOf(new StackCluster())(`create -d --name db ${flags}`);

test("start-first with exclusive data warns at create, plan, update, rollback and scaling to 1", async () => {
  const run = commandsOf(new StackCluster());
  const warning =
    /^(db: )?update order start-first would let two tasks write to volume data, so the old task stops first.*\n$/;
  const flags = "--name db --update-order start-first --mount src=data,dst=/data web";
  assert.match(await run(`create --plan ${flags}`), warning);
  assert.match(await run(`create -d ${flags}`), warning);
  assert.match(await run("update -d --force db"), warning);
  assert.equal(await run("update -d --update-order stop-first db"), "");
  assert.match(await run("rollback -d db"), warning);
  assert.doesNotMatch(await run("update -d --replicas 2 db"), /start-first/);
  assert.match(await run("scale -d db=1"), warning);
});

test("start-first warns only of data that has one writer", async () => {
  assert.match(
    await created("--rollback-order start-first --mode global --mount type=bind,src=/srv,dst=/data web"),
    /^rollback order start-first would let two tasks write to host path \/srv, .* multi-writer/,
  );
  const first = "--update-order start-first";
  assert.match(await created(`${first} --replicas 3 --mount src=d{{.Task.Slot}},dst=/data web`), /volume d\{\{/);
  for (const mount of ["src=data,dst=/data,ro", "type=bind,src=/run/docker.sock,dst=/s", "type=tmpfs,dst=/t"])
    assert.equal(await created(`${first} --mount ${mount} web`), "", mount);
});

test("a host path has a home, so it needs no warning", async () => {
  const bind = "--mount type=bind,src=/srv,dst=/data";
  for (const flags of [bind, `${bind},ro`, `${bind} --mode global`, `${bind},shared-storage --replicas 2`])
    assert.equal(await created(`${flags} web`), "", flags);
});

test("several replicas are told of a VOLUME without a named mount, for images on the node and in a registry", async () => {
  const warning =
    /^with several replicas, each task starts with a new volume at \/var\/lib\/db \(VOLUME\).*keep \(in a stack file, x-tsswarm.anonymous_volumes\)\n$/;
  const pinned = "--constraint node.id==n1";
  for (const flags of [
    "here",
    "remote",
    "--no-resolve-image here",
    "--mount dst=/var/lib/db here",
    `${pinned} --mount type=bind,src=/srv,dst=/var/lib,per-node here`,
  ])
    assert.match(await created(`--replicas 2 ${flags}`), warning, flags);
  for (const flags of [
    "here",
    "--mode global here",
    "--replicas 2 unknown",
    "--replicas 2 --no-resolve-image remote",
    "--replicas 2 --anonymous-volumes discard here",
    "--mode replicated-job here",
    "--replicas 2 --mount src=data,dst=/var/lib/db/,per-node here",
    "--replicas 2 --mount src=data,dst=/var/lib,per-node remote",
    "--replicas 2 --mount type=tmpfs,dst=/var/lib/db here",
    `--replicas 2 ${pinned} --mount type=bind,src=/srv,dst=/var/lib/db,per-node here`,
  ])
    assert.equal(await created(flags), "", flags);
  const run = commandsOf(new StackCluster());
  await run("create -d --name db --replicas 2 --mount src=data,dst=/var/lib/db remote");
  assert.match(await run("update -d --mount-rm /var/lib/db db"), warning);
  assert.match(await run("update -d --image here db"), warning);
  assert.equal(await run("update -d --image unknown db"), "");
  assert.match(await run("rollback -d --to 3 db"), warning);
});

test("a stack deploy warns per service, and limits the list of paths", async () => {
  const cluster = new StackCluster();
  const { spec } = shop(web("volumes: ['/srv:/data']", "deploy: {update_config: {order: start-first}}"));
  const withPaths = (paths: readonly string[]): typeof spec => ({
    ...spec,
    services: spec.services.map((service) => ({ ...service, imageVolumes: { paths } })),
  });
  const { warnings } = await cluster.send(withPaths(["/cache"]), { dryRun: true });
  assert.deepEqual(
    warnings.map((warning) => warning.split(" ", 5).join(" ")),
    ["service shop_web: update order start-first"],
  );
  const many = Array.from({ length: 129 }, (_, index) => `/v${index}`);
  const tooMany = refusal("InvalidArgument", /image_volumes.paths has 129 items/);
  await assert.rejects(cluster.send(withPaths(many)), tooMany);
  await assert.rejects(
    cluster.control.createService({ spec: spec.services[0]?.spec, imageVolumes: { paths: many } }, LOCAL),
    tooMany,
  );
});
