// Unmodified testcontainers runs a real Redis on a standalone node.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { RawConnection } from "../support/servers/raw-connection.ts";
import { REDIS_IMAGE, REDIS_PORT, importRedis } from "../support/servers/redis-image.ts";
import { folderOf } from "../unit/deploy/daemon/http/served.ts";
import { eventually } from "./support/timeouts.ts";
import { openTestcontainers } from "./support/testcontainers.ts";

const { api } = await openTestcontainers("tc");
const { GenericContainer, Network, Wait } = await import("testcontainers");
await importRedis(api);

test("Redis answers on its mapped port, keeps what it saved over a restart, and is removed", async () => {
  const redis = await new GenericContainer(REDIS_IMAGE)
    .withExposedPorts(REDIS_PORT)
    .withEnvironment({ LARGE: "x".repeat(50_000) })
    .start();
  const ask = async (lines: string): Promise<string> => {
    const connection = new RawConnection(connect(redis.getMappedPort(REDIS_PORT), redis.getHost()));
    connection.socket.write(`${lines}\r\nQUIT\r\n`);
    await connection.ended;
    return connection.text;
  };
  assert.equal(await ask("SET colour green\r\nSAVE"), "+OK\r\n".repeat(3));
  assert.partialDeepStrictEqual(await redis.exec(["redis-cli", "get", "colour"]), { stdout: "green\n", exitCode: 0 });
  await redis.restart();
  await eventually(async () => /green/.exec(await ask("GET colour")) ?? undefined);
  await redis.stop();
  assert.match(await api.refusal(`GET /containers/${redis.getId()}/json`), /^404/);
});

test("one container finds another by its alias, with a file copied in, after waits for health and a log line", async () => {
  const network = await new Network().start();
  const redis = await new GenericContainer(REDIS_IMAGE)
    .withNetwork(network)
    .withNetworkAliases("cache")
    .withCopyContentToContainer([{ content: "requirepass sesame\n", target: "/conf/redis.conf" }])
    .withCommand(["redis-server", "/conf/redis.conf"])
    .withHealthCheck({ test: ["CMD-SHELL", "redis-cli -a sesame ping"], interval: 100, retries: 1_000 })
    .withWaitStrategy(Wait.forAll([Wait.forHealthCheck(), Wait.forLogMessage("Ready to accept connections")]))
    .start();
  const client = await new GenericContainer(REDIS_IMAGE).withNetwork(network).start();
  assert.equal((await client.exec(["redis-cli", "-h", "cache", "-a", "sesame", "ping"])).stdout, "PONG\n");
  await Promise.all([client.stop(), redis.stop()]);
  await network.stop();
});

test("an image is built from a Dockerfile, with and without BuildKit", async (t) => {
  const dir = folderOf(t);
  writeFileSync(join(dir, "Dockerfile"), `FROM ${REDIS_IMAGE}\nARG WAY\nCOPY said /\nRUN echo $WAY >> /said\n`);
  writeFileSync(join(dir, "said"), "built ");
  for (const WAY of ["classic", "buildkit"]) {
    const builder = GenericContainer.fromDockerfile(dir).withBuildArgs({ WAY });
    const redis = await (await (WAY === "classic" ? builder : builder.withBuildkit()).build()).start();
    assert.equal((await redis.exec(["cat", "/said"])).stdout, `built ${WAY}\n`);
    await redis.stop();
  }
});
