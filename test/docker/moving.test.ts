// Moves a stack with Traefik and PostgreSQL from dockerd to tsswarm on the same node, and goes on as
// docs/guide/from-swarm.md describes.

import assert from "node:assert/strict";
import { copyFileSync, existsSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { writeTar } from "../../deploy/packaging/demo-image/tar-writer.ts";
import { postgresStandIn } from "../cluster/support/example-images.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { file } from "../stateful/support/debian-image.ts";
import { cachePath } from "../support/setup-cache.ts";
import { DOCKER_CLI, startDockerd } from "./support/dockerd.ts";

const TRAEFIK = cachePath("traefik/bin/traefik");
/** Traefik is position-independent, so it needs a loader but no libraries. */
const LOADER = process.arch === "x64" ? "lib64/ld-linux-x86-64.so.2" : "lib/ld-linux-aarch64.so.1";
const GUIDE = readFileSync(join(import.meta.dirname, "../../docs/guide/from-swarm.md"), "utf8");
const PSQL = "sh -c 'PGPASSWORD=$(cat /run/secrets/db_password) psql -h 127.0.0.1 -U postgres -Atc \"$0\"'";
const SLOW = { boundMs: 120_000, stepMs: 500 };

test(
  "a stack behind Traefik moves, and its own file deploys it afterwards",
  { skip: !existsSync(TRAEFIK) },
  async (t) => {
    // With dockerd in their PATH, the daemons leave Docker's ports free.
    process.env["PATH"] = `${process.env["PATH"]}:${cachePath("dockerd/usr/sbin")}`;
    const lab = await openTestLab({ name: "move", workers: 1 });
    const dockerd = await startDockerd({
      neighbor: { netns: labNodePaths(lab.lab.name, "m1").netns, address: lab.address("m1") },
    });
    t.after(() => dockerd.stop());
    symlinkSync(dockerd.socket, `${labNodePaths(lab.lab.name, "m1").runDir}/dockerd.sock`);
    const env = {
      PATH: `${dirname(DOCKER_CLI)}:${BIN_DIR}:${process.env["PATH"]}`,
      DOCKER_HOST: `unix://${dockerd.socket}`,
    };
    const sh = async (script: string) => {
      const words = ["bash", "-eo", "pipefail", "-c", `cd ${lab.scratch}\n${script}`];
      const { code, stderr, stdout } = await lab.on("m1", words, { env, timeoutMs: 120_000 });
      assert.equal(code, 0, `${script}\n${stdout}${stderr}`);
      return stdout;
    };
    const page = () => lab.http("w1", `http://${lab.address("m1")}:8080/`);
    const untilServed = () =>
      eventually(
        async () => (await page()) === "shop é\n" || undefined,
        () => "the site",
        SLOW,
      );

    const postgres = postgresStandIn();
    writeFileSync(`${lab.scratch}/postgres.tar`, postgres.archive);
    const traefik = [file("traefik", readFileSync(TRAEFIK)), file(LOADER, readFileSync(`/${LOADER}`))];
    writeFileSync(`${lab.scratch}/traefik.tar`, writeTar(traefik));
    copyFileSync(join(import.meta.dirname, "support/shop.yml"), `${lab.scratch}/compose.yml`);
    await sh(`docker import ${postgres.changes.map((change) => `-c '${change}'`).join(" ")} postgres.tar postgres:15
    docker import -c 'ENTRYPOINT ["/traefik"]' traefik.tar traefik:3`);
    await sh(`head -c 24 /dev/urandom | base64 | docker secret create db_password -
    echo 'shop é' | docker config create site -
    docker network create --driver overlay proxy
    ENDPOINT_MODE=dnsrr LBSWARM=false docker stack deploy --detach=false --resolve-image never -c compose.yml shop
    docker exec $(docker ps -qf name=shop_db) ${PSQL} 'create table orders as select generate_series(1, 1500)'`);
    await untilServed();
    /** Returns the distinct responses to requests while the script runs. */
    const responsesDuring = async (script: string) => {
      let isRunning = true;
      const ended = sh(script).finally(() => (isRunning = false));
      const responses = new Set<string | undefined>();
      do responses.add(await page());
      while (isRunning as boolean);
      await ended;
      return [...responses];
    };

    assert.match(await sh("tsswarm migrate plan"), /Traefik labels of shop_web without a route:\n .*Host/);
    assert.deepEqual(await responsesDuring("tsswarm migrate stack shop"), ["shop é\n"]);
    assert.equal(await sh(`tsswarm exec shop_db.1 ${PSQL} 'select count(*) from orders'`), "1500\n");
    assert.equal(await sh("docker ps --quiet --filter label=com.docker.swarm.task.id"), "");
    const unchanged = await sh("ENDPOINT_MODE=dnsrr LBSWARM=false tsswarm stack deploy -c compose.yml shop 2>&1");
    assert.equal(unchanged, "Stack shop is up to date\n");

    // A Traefik that runs on would learn of the virtual IP only at its next refresh.
    await sh("tsswarm stack deploy --detach=false -c compose.yml shop; tsswarm service update --force shop_traefik");
    await untilServed();
    assert.deepEqual(await responsesDuring("tsswarm service update --force shop_web"), ["shop é\n"]);

    await sh("docker run --rm --volume data:/data --entrypoint touch tsswarm/demo:1 /data/file");
    const copy = /```sh\n(.*?)```/s.exec(GUIDE)?.[1] ?? "false";
    assert.match(await sh(copy), /^copied data$/m);
    assert.equal(await sh("tsswarm run --rm --volume data:/data --entrypoint ls tsswarm/demo:1 /data"), "file\n");
    assert.doesNotMatch(await sh(`${copy}\ntrue`), /copied/, "a second copy must not overwrite the data");
    await sh("docker volume create -o type=none -o o=bind -o device=/srv bound");
    assert.doesNotMatch(await sh(`${copy.replace("=data", "=bound")}\ntrue`), /copied/);
  },
);
