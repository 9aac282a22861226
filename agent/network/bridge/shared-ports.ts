// The published ports that Docker and tsswarm both have while a service moves between them. tsswarm does not bind such
// a port, and routes it only while it is its user. Its rules come first, so Docker gets the connections that it leaves.

import { mkdir, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { readJsonFile } from "../../../proto/base/json-file.ts";
import type { RelayedPort } from "./loopback-relay.ts";

export type PortUser = "docker" | "tsswarm";

export class SharedPorts {
  readonly #path: string;
  /** By names such as "8080/tcp". */
  #users: ReadonlyMap<string, PortUser> = new Map();

  constructor(dir: string) {
    this.#path = join(dir, "shared-ports.json");
  }

  /** Without the file, whoever binds a port first has it. */
  async read(): Promise<void> {
    this.#users = new Map(Object.entries((await readJsonFile<Record<string, PortUser>>(this.#path)) ?? {}));
  }

  async set(changes: ReadonlyMap<string, PortUser | undefined>): Promise<void> {
    const users = new Map(this.#users);
    for (const [name, user] of changes)
      if (user === undefined) users.delete(name);
      else users.set(name, user);
    await mkdir(dirname(this.#path), { recursive: true, mode: 0o700 });
    await writeAtomic(this.#path, JSON.stringify(Object.fromEntries(users)), { sync: true });
    this.#users = users;
  }

  async clear(): Promise<void> {
    await rm(this.#path, { force: true });
    this.#users = new Map();
  }

  userOf(name: string): PortUser | undefined {
    return this.#users.get(name);
  }

  /** Leaves out the shared ports, or only those of one user. */
  without<Port extends RelayedPort>(ports: readonly Port[], user?: PortUser): readonly Port[] {
    if (this.#users.size === 0) return ports;
    return ports.filter(({ port, protocol }) => {
      const found = this.userOf(`${port}/${protocol}`);
      return found === undefined || (user !== undefined && found !== user);
    });
  }
}
