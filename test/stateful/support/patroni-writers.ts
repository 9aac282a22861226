// Clients of the Patroni example on every node. They insert rows without a break, and record each acknowledged ID on the host.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { eventually } from "../../cluster/support/timeouts.ts";
import type { Machines } from "./machines.ts";
import { EXAMPLE_DIR } from "./patroni-base.ts";

const README = readFileSync(`${EXAMPLE_DIR}/../README.md`, "utf8");
const APP_URL = /postgresql:\/\/app@\S+/.exec(README)?.[0] ?? assert.fail("the README has no URL");
/** Without the proxy, nothing but the database keeps a client from writing to an isolated primary. */
const DIRECT_URL = `${APP_URL.replace("pg_primary", "postgres-1,postgres-2,postgres-3")}&target_session_attrs=primary`;
const ROUTES = [
  { name: "proxied", network: "pg_clients", url: APP_URL },
  { name: "direct", network: "pg_default", url: DIRECT_URL },
];
const SCRIPT = String.raw`while sleep 1; do
  printf '%s\n' 'CREATE TABLE IF NOT EXISTS ledger (id uuid PRIMARY KEY);' \
    'INSERT INTO ledger VALUES (gen_random_uuid()) RETURNING id \watch 0.1' | psql -qAt "$URL" >> "/out/$FILE"
done`;

export class Writers {
  readonly #machines: Machines;

  constructor(machines: Machines) {
    this.#machines = machines;
  }

  async start(): Promise<void> {
    const { lab, names } = this.#machines;
    for (const path of this.#files(names)) writeFileSync(path, "");
    for (const { name, network, url } of ROUTES) {
      const flags = [
        "--mode=global",
        `--network=${network}`,
        `--mount=type=bind,source=${lab.scratch},target=/out,shared-storage,multi-writer`,
        "--secret=source=pg_app_password,env=PGPASSWORD",
        `--env=URL=${url}`,
        `--env=FILE=${name}-{{.Node.Hostname}}`,
      ];
      await lab.create(name, ...flags, "pg-postgres", "sh", "-c", SCRIPT);
    }
  }

  acknowledged(): readonly string[] {
    return this.#files(this.#machines.names).flatMap(idsIn);
  }

  /** Waits until each client on these nodes has had more inserts acknowledged than the one that may be in flight. */
  async untilWriting(nodes: readonly string[]): Promise<void> {
    await Promise.all(this.waits(nodes));
  }

  /** One such wait for each client. */
  waits(nodes: readonly string[]): readonly Promise<unknown>[] {
    return this.#files(nodes).map((path) => {
      const before = idsIn(path).length;
      return eventually(
        () => (idsIn(path).length > before + 1 ? true : undefined),
        () => `${path} grows`,
      );
    });
  }

  #files(nodes: readonly string[]): readonly string[] {
    return nodes.flatMap((node) => ROUTES.map(({ name }) => `${this.#machines.lab.scratch}/${name}-${node}`));
  }
}

function idsIn(path: string): readonly string[] {
  return readFileSync(path, "utf8").match(/[\da-f-]{36}/g) ?? [];
}
