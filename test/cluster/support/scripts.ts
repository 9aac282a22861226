// Runs shell scripts in containers on a lab's first node, through the Docker API.

import { labNodePaths } from "../../../deploy/lab/lab.ts";
import { ApiClient, demultiplex } from "../../support/servers/api-client.ts";
import type { TestLab } from "./test-lab.ts";

export class Scripts {
  readonly api: ApiClient;

  constructor(lab: TestLab) {
    this.api = new ApiClient(labNodePaths(lab.lab.name, "m1").socket);
  }

  /** Returns the container ID. `host` is Docker's HostConfig, and `config` is the rest. */
  async create(script: string, host: object = {}, config: object = {}): Promise<string> {
    const body = {
      Image: "tsswarm/demo:1",
      Cmd: ["sh", "-c", script],
      ...config,
      HostConfig: { NetworkMode: "none", ...host },
    };
    return (await this.api.ok<{ Id: string }>("POST /containers/create", body)).Id;
  }

  /** Starts a container that does nothing. */
  async idle(host: object = {}, config: object = {}): Promise<string> {
    const id = await this.create("", host, { Cmd: ["sleep", "1000"], ...config });
    await this.api.ok(`POST /containers/${id}/start`);
    return id;
  }

  /** Starts the container and returns its log after it exits. */
  async finish(id: string): Promise<string> {
    await this.api.ok(`POST /containers/${id}/start`);
    await this.api.ok(`POST /containers/${id}/wait`);
    return this.#output(`GET /containers/${id}/logs?stdout=1&stderr=1`);
  }

  async run(script: string, host: object = {}, config: object = {}): Promise<string> {
    return this.finish(await this.create(script, host, config));
  }

  async exec(id: string, script: string): Promise<string> {
    const body = { Cmd: ["sh", "-c", script], AttachStdout: true, AttachStderr: true };
    const { Id } = await this.api.ok<{ Id: string }>(`POST /containers/${id}/exec`, body);
    return this.#output(`POST /exec/${Id}/start`, {});
  }

  async #output(target: string, body?: object): Promise<string> {
    const { stderr, stdout } = demultiplex((await this.api.call(target, body)).bytes);
    return (stdout + stderr).trim();
  }
}
