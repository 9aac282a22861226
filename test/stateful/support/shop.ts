// Adds every feature to the database's lab: autolock, encryption, backups, and an autoscaled HTTPS site in the same
// stack, which a remote deployer builds and deploys in user namespaces.

import assert from "node:assert/strict";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { DEFAULT_ID_MAP } from "../../../agent/container/userns/range.ts";
import { BIN_DIR } from "../../../deploy/lab/process.ts";
import type { Ran } from "../../cluster/support/program.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { Traffic } from "../../cluster/support/traffic.ts";
import { backups } from "./backups.ts";
import { type DatabaseLab, REPLICATED, STACK } from "./database-lab.ts";
import { succeeded } from "./machines.ts";

export const WEB = "pg_web";
export const WEB_REPLICAS = { min: 2, max: 3 };
const HOST = "shop.internal";

/** Merged into the database's stack file, whose volume it replaces. */
const ADDITIONS = {
  services: {
    web: {
      build: "web",
      healthcheck: { test: "wget -qO- http://127.0.0.1/", start_period: "2m", start_interval: "500ms" },
      "x-tsswarm": {
        routes: [`host=${HOST},port=80,tls=internal`],
        autoscale: { ...WEB_REPLICAS, requests: 2, down_delay: "5s" },
      },
    },
  },
  volumes: {
    data: {
      driver_opts: REPLICATED,
      "x-tsswarm": { backup: { destination: "disk", schedule: "* * * * *", keep: { last: 2 } } },
    },
  },
};

export class Shop {
  readonly #database: DatabaseLab;
  #context = "";
  #deployCommand: readonly string[] = [];
  /** The site's last working release. */
  #version = 0;

  constructor(database: DatabaseLab) {
    this.#database = database;
  }

  async setUp(): Promise<void> {
    const database = this.#database;
    const { machines } = database;
    await machines.newUnlockKey();
    await machines.run(["swarm", "update", "--encrypt-data-path"]);
    await backups(database);
    this.#context = await machines.run([
      ...["user", "create", "--role", "deployer", "--stack", STACK, "--require-userns", "--exclude-managers"],
      ...["--allow", "port=5432", "--allow", `host=${HOST}`, "--allow", `build=${STACK}-web`, "ci"],
    ]);
    await mkdir(database.path("web"));
    await writeFile(database.path("shop.yml"), JSON.stringify(ADDITIONS));
    const command = await database.deployCommand(await database.importImage());
    this.#deployCommand = [...command, "--compose-file", database.path("shop.yml"), "--build"];
    await this.release();
    await writeFile(database.path("routes.pem"), await machines.run(["route", "ca"]));
    process.env["NODE_EXTRA_CA_CERTS"] = database.path("routes.pem");
  }

  /** Runs a command of the deployer that must succeed, and returns its output. */
  async run(words: readonly string[]): Promise<string> {
    return succeeded(words, await this.#attempt(words));
  }

  /** Builds and deploys the site with one more Dockerfile instruction. */
  async deploy(instruction: string): Promise<Ran> {
    await writeFile(this.#database.path("web/Dockerfile"), `FROM tsswarm/demo:1\nRUN touch /built\n${instruction}\n`);
    return this.#attempt(this.#deployCommand);
  }

  async release(): Promise<void> {
    this.#version += 1;
    succeeded(this.#deployCommand, await this.deploy(`ENV VERSION=${this.#version}`));
  }

  /** Fails if a request to the node's router fails during the action, or another release answers after it. */
  async underTraffic(node: string, action: () => Promise<unknown>): Promise<void> {
    const traffic = Traffic.toRoute(this.#database.machines.lab, { node, host: HOST }, "https");
    try {
      await traffic.check();
      await action();
      assert.deepEqual(await traffic.check(), [`${this.#version}`]);
    } finally {
      traffic.stop();
    }
  }

  /** Every router serves the last working release, and the database has its user namespace. */
  async check(): Promise<void> {
    const database = this.#database;
    const { lab, names } = database.machines;
    await database.machines.untilHealthy();
    const { pid } = await database.task();
    assert.match(await readFile(`/proc/${pid}/uid_map`, "utf8"), new RegExp(`^ *0 +${DEFAULT_ID_MAP.uid} `));
    const curl = ["curl", "-sS", "--noproxy", "*", "--max-time", "10", "--cacert", database.path("routes.pem")];
    for (const router of names) {
      let last: Ran | undefined;
      await eventually(
        async () => {
          last = await lab.on(router, [...curl, "--connect-to", `::${lab.address(router)}:`, `https://${HOST}/`]);
          return last.stdout.includes(`version: ${this.#version}\n`) || undefined;
        },
        () => `${router} serves release ${this.#version}: ${JSON.stringify(last)}`,
        { stepMs: 500 },
      );
    }
  }

  /** Connects to the managers over TLS, from a worker's network. */
  #attempt(words: readonly string[]): Promise<Ran> {
    const command = ["env", "-u", "TSSWARM_HOST", "-u", "TSSWARM_CONTEXT", `${BIN_DIR}/tsswarm`, ...words];
    return this.#database.machines.lab.on("w1", command, { env: { TSSWARM_CONTEXT_DATA: this.#context } });
  }
}
