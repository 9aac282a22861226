// One worker of the fleet: the real agent with its own certificate and source address, on a fake host.

import { AsyncLocalStorage } from "node:async_hooks";
import net from "node:net";
import { join } from "node:path";
import { Agent, type ManagerLink } from "../../../../agent/agent.ts";
import { joinCluster } from "../../../../agent/identity/join.ts";
import { TrackerClient } from "../../../../agent/image/peers/tracker-client.ts";
import { systemClock as clock } from "../../../../proto/base/clock.ts";
import { createLogger } from "../../../../proto/base/log.ts";
import { systemRandom as random } from "../../../../proto/base/random.ts";
import { ImageSourcesService } from "../../../../proto/gen/blobs.ts";
import { DispatcherService } from "../../../../proto/gen/dispatcher.ts";
import { NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { type RpcChannel, isConnected, tlsChannel } from "../../../../proto/rpc/channel.ts";
import { createClient } from "../../../../proto/rpc/client.ts";
import type { Service } from "../../../../proto/rpc/methods.ts";
import { clientCredentials } from "../../../../proto/rpc/tls.ts";
import { FakeNetworks, FakeRuntime } from "./fake-host.ts";
import { SharingNetworksService } from "./shared-entries.ts";

export interface JoinSettings {
  readonly managers: readonly string[];
  readonly token: string;
  /** Each agent creates its state directory in it. */
  readonly dir: string;
}

export interface AgentStatus {
  readonly addr: string;
  /** Whether it has a session and that session's network table. */
  readonly isConnected: boolean;
  readonly sessions: number;
  readonly runningTasks: number;
  /** The size of all messages on the leader's streams, without framing. */
  readonly receivedBytes: number;
}

const IMAGES = Array.from({ length: 30 }, (_, index) => `sha256:${`${index}`.padStart(64, "0")}`);

// grpc-js has no option for the source address, by which the leader tells hosts apart.
const sourceAddress = new AsyncLocalStorage<string>();
Object.assign(net, {
  connect: (options: net.TcpNetConnectOpts, listener: () => void) =>
    net.createConnection({ ...options, localAddress: sourceAddress.getStore() }, listener),
});

export class FleetAgent {
  readonly #addr: string;
  readonly #networks = new FakeNetworks();
  readonly #runtime: FakeRuntime;
  readonly #stop = new AbortController();
  #receivedBytes = 0;

  constructor(addr: string) {
    this.#addr = addr;
    this.#runtime = new FakeRuntime(addr, this.#networks);
  }

  /** Resolves once the node has its certificate. A later failure of the agent ends the process. */
  start(settings: JoinSettings): Promise<void> {
    return sourceAddress.run(this.#addr, () => this.#start(settings));
  }

  stop(): void {
    this.#stop.abort();
  }

  status(): AgentStatus {
    const { isCurrent, sessions } = this.#networks;
    const runningTasks = this.#runtime.running.size;
    return { addr: this.#addr, isConnected: isCurrent, sessions, runningTasks, receivedBytes: this.#receivedBytes };
  }

  async #start({ dir, managers, token }: JoinSettings): Promise<void> {
    const { signal } = this.#stop;
    const logger = createLogger({
      component: this.#addr,
      level: "warn",
      now: Date.now,
      write: (line) => process.stdout.write(line),
    });
    const common = { dir: join(dir, this.#addr), clock, logger, random };
    const availability = NodeSpec_Availability.ACTIVE;
    const { tls } = await joinCluster({ ...common, remotes: managers, token, availability, dial: tlsChannel }, signal);
    const credentials = clientCredentials(tls);
    const inventory = IMAGES.map((digest) => ({ digest, isLocal: false, publishedIn: ["registry.example/app"] }));
    const tracker = new TrackerClient({ ...common, images: () => IMAGES, inventory: () => inventory });
    const agent = new Agent({
      ...common,
      managers,
      dial: (address) => this.#link(tlsChannel(address, credentials)),
      executor: this.#runtime,
      networks: this.#networks,
      images: {
        run: (client, until) => tracker.run(client, until),
        receive: () => {
          throw new Error("a simulated node cannot store images");
        },
      },
    });
    void agent.run(signal);
  }

  #link(channel: RpcChannel): ManagerLink {
    return {
      client: createClient(this.#counted(DispatcherService), channel),
      networks: createClient(this.#counted(SharingNetworksService), channel),
      images: createClient(ImageSourcesService, channel),
      isConnected: () => isConnected(channel),
      close: () => channel.close(),
    };
  }

  #counted<S extends Service>(service: S): S {
    const methods = Object.entries(service).map(([name, method]) => {
      const responseDeserialize = (bytes: Buffer): unknown => {
        if (method.responseStream) this.#receivedBytes += bytes.length;
        return method.responseDeserialize(bytes);
      };
      return [name, { ...method, responseDeserialize }];
    });
    return Object.fromEntries(methods) as S;
  }
}
