// A Docker volume plugin that keeps its volumes in directories, and can be told to hang or to respond with anything.

import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { type Server, type ServerResponse, createServer } from "node:http";
import { dirname, join } from "node:path";
import { json } from "node:stream/consumers";

interface Body {
  readonly Name?: string;
  readonly ID?: string;
  readonly Opts?: unknown;
}

export class MockPlugin {
  /** The options, by volume name. */
  readonly volumes: Map<string, unknown> = new Map();
  /** "NAME ID" */
  readonly mounts: Set<string> = new Set();
  /** Methods without their prefix. */
  readonly calls: string[] = [];
  /** Replaces a method. One that does not end the response hangs. */
  readonly overrides: Map<string, (response: ServerResponse) => void> = new Map();
  readonly #socket: string;
  readonly #dir: string;
  #server: Server | undefined;

  constructor({ dir, socket }: { readonly socket: string; readonly dir: string }) {
    this.#socket = socket;
    this.#dir = dir;
  }

  async start(): Promise<void> {
    mkdirSync(dirname(this.#socket), { recursive: true });
    this.#server = createServer((request, response) => {
      const method = request.url?.split(".")[1] ?? "";
      const respond = (body: unknown): void => {
        this.calls.push(method);
        const override = this.overrides.get(method);
        if (override === undefined) response.end(JSON.stringify(this.#reply(method, body as Body)));
        else override(response);
      };
      json(request).then(respond, () => response.destroy());
    });
    await once(this.#server.listen(this.#socket), "listening");
  }

  async stop(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    if (server === undefined) return;
    const closed = once(server.close(), "close");
    server.closeAllConnections();
    await closed;
  }

  #reply(method: string, { ID = "", Name = "", Opts }: Body): object {
    if (method === "Activate") return { Implements: ["VolumeDriver"] };
    if (method === "Capabilities") return { Capabilities: { Scope: "global" } };
    if (method === "List") return { Volumes: [...this.volumes.keys()].map((each) => ({ Name: each })) };
    if (method === "Create" && this.volumes.has(Name)) return { Err: "volume already exists" };
    if (method === "Create") this.volumes.set(Name, Opts);
    if (!this.volumes.has(Name)) return { Err: "volume not found" };
    if (method === "Remove") this.volumes.delete(Name);
    if (method === "Mount") this.mounts.add(`${Name} ${ID}`);
    if (method === "Unmount" && !this.mounts.delete(`${Name} ${ID}`)) return { Err: "not mounted" };
    const Mountpoint = join(this.#dir, Name);
    mkdirSync(Mountpoint, { recursive: true });
    return { Volume: { Name }, Mountpoint };
  }
}
