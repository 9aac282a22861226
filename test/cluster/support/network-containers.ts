// Standalone containers on one lab node for network tests. Each runs the demo HTTP server, which returns its name and
// the client's address.

import { labNodePaths } from "../../../deploy/lab/lab.ts";
import { ApiClient, demultiplex } from "../../support/servers/api-client.ts";
import { eventually } from "./timeouts.ts";
import { DEMO } from "./network-probes.ts";
import type { TestLab } from "./test-lab.ts";

export interface Wish {
  /** EndpointConfig by network. */
  readonly on?: Readonly<Record<string, object>>;
  /** Bindings of its port 80. */
  readonly ports?: readonly object[];
  readonly host?: object;
  readonly command?: readonly string[];
}

interface Settings {
  readonly Ports: Readonly<Record<string, readonly { readonly HostIp: string; readonly HostPort: string }[]>>;
  readonly Networks: Readonly<Record<string, { readonly IPAddress: string }>>;
}

export class NetworkContainers {
  readonly api: ApiClient;

  constructor(lab: TestLab, node: string) {
    this.api = new ApiClient(labNodePaths(lab.lab.name, node).socket);
  }

  async network(Name: string, more: object = {}): Promise<void> {
    await this.api.ok("POST /networks/create", { Name, ...more });
  }

  /** Rejects with the daemon's error message. */
  async run(name: string, { command, host, on = {}, ports }: Wish = {}): Promise<void> {
    await this.api.ok(`POST /containers/create?name=${name}`, {
      Image: DEMO,
      Cmd: command,
      Hostname: command === undefined ? name : "",
      HostConfig: { NetworkMode: Object.keys(on)[0], PortBindings: ports && { "80/tcp": ports }, ...host },
      NetworkingConfig: { EndpointsConfig: on },
    });
    await this.api.ok(`POST /containers/${name}/start`);
    if (command === undefined) await this.reaches(name, { "127.0.0.1": name });
  }

  async sh(name: string, ...words: readonly string[]): Promise<string> {
    const exec = { Cmd: ["sh", "-c", words.join(" ")], AttachStdout: true };
    const { Id } = await this.api.ok<{ Id: string }>(`POST /containers/${name}/exec`, exec);
    return demultiplex((await this.api.call(`POST /exec/${Id}/start`, {})).bytes).stdout.trim();
  }

  /**
   * Calls `where` from the container. Returns the responder's hostname, or undefined after one second without a
   * response.
   */
  async calls(name: string, where: string): Promise<string | undefined> {
    return hostnameIn(await this.sh(name, `timeout 1 wget -qO- 'http://${where}/'`));
  }

  /** Waits until each address is answered by the expected container. */
  async reaches(name: string, expected: Readonly<Record<string, string>>): Promise<void> {
    for (const [where, who] of Object.entries(expected))
      await until(async () => (await this.calls(name, where)) === who, `${name} reaches ${who} at ${where}`);
  }

  async settings(name: string): Promise<Settings> {
    return (await this.api.ok<{ NetworkSettings: Settings }>(`GET /containers/${name}/json`)).NetworkSettings;
  }

  async address(name: string): Promise<string> {
    return Object.values((await this.settings(name)).Networks)[0]?.IPAddress ?? "";
  }

  async removeAll(): Promise<void> {
    const all = await this.api.ok<{ Id: string; Labels: object }[]>("GET /containers/json?all=1");
    const own = all.filter(({ Labels }) => !("com.docker.swarm.task.id" in Labels));
    await Promise.all(own.map(({ Id }) => this.api.ok(`DELETE /containers/${Id}?force=1`)));
  }
}

export function hostnameIn(answer: string | undefined): string | undefined {
  return /^hostname: (.*)$/m.exec(answer ?? "")?.[1];
}

export async function until(condition: () => Promise<boolean>, what: string = String(condition)): Promise<void> {
  await eventually(
    async () => ((await condition()) ? true : undefined),
    () => what,
  );
}
