// A stack and some standalone containers with every form of name, for any daemon with the Docker API. Lookups return
// the owners of the addresses ("db.1@front"), so that results from two daemons can be compared.

import { writeFileSync } from "node:fs";
import { eventually } from "../../cluster/support/timeouts.ts";
import { type ApiClient, demultiplex } from "../../support/servers/api-client.ts";

export interface Daemon {
  readonly api: ApiClient;
  /** Runs the daemon's CLI. Rejects on failure. */
  readonly command: (words: readonly string[]) => Promise<unknown>;
  readonly image: string;
  /** Where to write the stack file. */
  readonly file: string;
  /** A shell expression for the DNS server to query. Empty means the one in resolv.conf. */
  readonly server: string;
}

interface Task {
  readonly ID: string;
  readonly ServiceID: string;
  readonly Slot?: number;
  readonly Status: { readonly State: string; readonly ContainerStatus?: { readonly ContainerID?: string } };
  readonly NetworksAttachments?: readonly { readonly Addresses?: readonly string[] }[];
}

interface Service {
  readonly ID: string;
  readonly Spec: { readonly Name: string };
  readonly Endpoint: { readonly VirtualIPs?: readonly { readonly Addr?: string }[] };
}

interface Container {
  readonly Id: string;
  readonly NetworkSettings: { readonly Networks: Readonly<Record<string, { readonly IPAddress: string }>> };
}

const SUBNETS = { front: "10.71.0.", back: "10.72.0." };
/** The tasks of the stack, plus `alone` and `open`. */
const TASKS = 16;
const CONTAINERS = {
  tool: "--network s_front --network-alias helper --hostname toolbox",
  store: "--network s_front",
  local: "",
};

/** Names that no network has go to the container's own loopback, where nothing answers. */
function stackFile(image: string): string {
  return `version: "3.8"
x-base: &base {image: "${image}", dns: 127.0.0.1, networks: [front], stop_grace_period: 1s}
services:
  client: {<<: *base}
  web: {<<: *base, networks: {front: {aliases: [www, store]}}, deploy: {replicas: 2}}
  db: {<<: *base, hostname: "db-{{.Task.Slot}}", deploy: {replicas: 2, endpoint_mode: dnsrr}}
  queue: {<<: *base, hostname: Rabbit1, ports: ["8080:80"]}
  mail: {<<: *base, hostname: mail.example.test}
  agent: {<<: *base, hostname: "on-{{.Node.Hostname}}", deploy: {mode: global}}
  twin: {<<: *base, hostname: shared, deploy: {replicas: 2}}
  rival: {<<: *base, hostname: www}
  both: {<<: *base, hostname: gateway, networks: [front, back]}
  hidden: {<<: *base, hostname: vault, networks: [back]}
  sick: {<<: *base, hostname: patient, healthcheck: {test: "false", interval: 1h}}
networks:
  front: {attachable: true, ipam: {config: [{subnet: ${SUBNETS.front}0/24}]}}
  back: {ipam: {config: [{subnet: ${SUBNETS.back}0/24}]}}
`;
}

export class NameScene {
  readonly #api: ApiClient;
  readonly #server: string;
  /** By bare address. */
  readonly #owners = new Map<string, string>();
  /** By "db.1" or "tool". */
  readonly #ids = new Map<string, { readonly container: string; readonly task: string }>();

  private constructor({ api, server }: Daemon) {
    this.#api = api;
    this.#server = server;
  }

  static async deploy(daemon: Daemon): Promise<NameScene> {
    const { api, command, file, image } = daemon;
    const scene = new NameScene(daemon);
    writeFileSync(file, stackFile(image));
    await command(["stack", "deploy", "--resolve-image", "never", "-c", file, "s"]);
    await command(["service", "create", "--detach", "--no-resolve-image", "--name", "alone", image]);
    await command(["service", "create", "--detach", "--no-resolve-image", "--name", "open", "-p", "8081:80", image]);
    await scene.#findTasks();
    for (const [name, flags] of Object.entries(CONTAINERS)) {
      await command(`run --detach --dns 127.0.0.1 --stop-timeout 1 --name ${name} ${flags} ${image}`.split(/ +/));
      const { Id, NetworkSettings } = await api.ok<Container>(`GET /containers/${name}/json`);
      scene.#ids.set(name, { container: Id, task: Id });
      for (const { IPAddress } of Object.values(NetworkSettings.Networks)) scene.#own(IPAddress, name);
    }
    return scene;
  }

  /** In `name`, "<id web.1>" stands for that container's short ID and "<task web.1>" for its task's ID. */
  async lookup(asker: string, name: string): Promise<string> {
    const asked = name.replace(/<(id|task) (.*?)>/, (_, kind: string, who: string) => {
      const { container = "", task = "" } = this.#ids.get(who) ?? {};
      return kind === "id" ? container.slice(0, 12) : task;
    });
    const answer = await this.#sh(asker, `nslookup -type=a ${asked}. ${this.#server} | sed -n 's/^Address: //p'`);
    return this.#ownersOf(answer);
  }

  /** The name of the address that `owner` has, with "<task>" for a task's ID. */
  async reverse(asker: string, owner: string): Promise<string> {
    const [address = ""] = this.#owners.entries().find(([, each]) => each === owner) ?? [];
    const answer = await this.#sh(asker, `nslookup ${address} ${this.#server} | sed -n 's/.*name = //p'`);
    return answer.replace(/\b[a-z0-9]{25}\b/, "<task>");
  }

  /** What /etc/hosts lists for the container's host name, and whether `hostname -i` is among that. */
  async ownAddresses(asker: string): Promise<{ readonly hosts: string; readonly hasFirst: boolean }> {
    const hosts = await this.#sh(asker, 'grep -w "$(hostname)" /etc/hosts | cut -f1');
    const [first = ""] = (await this.#sh(asker, "timeout 5 hostname -i")).split(" ");
    return { hosts: this.#ownersOf(hosts), hasFirst: first !== "" && hosts.split("\n").includes(first) };
  }

  async #findTasks(): Promise<void> {
    const services = await this.#api.ok<Service[]>("GET /services");
    const nameOf = (id: string): string => services.find(({ ID }) => ID === id)?.Spec.Name.replace(/^s_/, "") ?? "";
    const isUp = ({ ServiceID, Status }: Task): boolean =>
      Status.State === (nameOf(ServiceID) === "sick" ? "starting" : "running");
    let tasks: readonly Task[] = [];
    const up = await eventually(
      async () => {
        tasks = await this.#api.ok<Task[]>("GET /tasks");
        return tasks.filter(isUp).length === TASKS ? tasks.filter(isUp) : undefined;
      },
      () => JSON.stringify(tasks.filter((task) => !isUp(task)).map((task) => [nameOf(task.ServiceID), task.Status])),
      { stepMs: 200 },
    );
    for (const { ID, NetworksAttachments = [], ServiceID, Slot = 0, Status } of up) {
      const name = Slot === 0 ? nameOf(ServiceID) : `${nameOf(ServiceID)}.${Slot}`;
      this.#ids.set(name, { container: Status.ContainerStatus?.ContainerID ?? "", task: ID });
      for (const { Addresses = [] } of NetworksAttachments) for (const each of Addresses) this.#own(each, name);
    }
    for (const { Endpoint, ID } of await this.#api.ok<Service[]>("GET /services"))
      for (const { Addr = "" } of Endpoint.VirtualIPs ?? []) this.#own(Addr, `vip:${nameOf(ID)}`);
  }

  #own(cidr: string, name: string): void {
    const [address = ""] = cidr.split("/");
    const [network] = Object.entries(SUBNETS).find(([, prefix]) => address.startsWith(prefix)) ?? [];
    if (network !== undefined) this.#owners.set(address, `${name}@${network}`);
  }

  /** Addresses outside the stack's networks are "IPv4" or "IPv6". */
  #ownersOf(lines: string): string {
    const addresses = lines.split("\n").filter((line) => line !== "");
    const owners = addresses.map((address) => this.#owners.get(address) ?? (address.includes(":") ? "IPv6" : "IPv4"));
    return owners.sort().join(" ");
  }

  async #sh(asker: string, script: string): Promise<string> {
    const exec = { Cmd: ["sh", "-c", script], AttachStdout: true };
    const container = this.#ids.get(asker)?.container ?? asker;
    const { Id } = await this.#api.ok<{ Id: string }>(`POST /containers/${container}/exec`, exec);
    return demultiplex((await this.#api.call(`POST /exec/${Id}/start`, {})).bytes).stdout.trim();
  }
}
