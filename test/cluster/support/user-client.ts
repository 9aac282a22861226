// Calls any route or RPC on a lab manager's cluster port with any credential, and reports how the call was answered.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect as connectUnix } from "node:net";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { after } from "node:test";
import { connect } from "node:tls";
import { HttpTransport } from "../../../deploy/client/transport/http.ts";
import { Link, closeOnAbort } from "../../../deploy/client/transport/remote/link.ts";
import { createRemoteClient, reconnecting } from "../../../deploy/client/transport/remote/rpc.ts";
import { upgradeToRpc } from "../../../deploy/client/transport/remote/upgrade.ts";
import { labNodePaths } from "../../../deploy/lab/lab.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { ControlService } from "../../../proto/gen/control.ts";
import { LocalService } from "../../../proto/gen/local.ts";
import { USER_SERVER_NAME } from "../../../proto/model/users/user.ts";
import type { Service } from "../../../proto/rpc/methods.ts";
import type { TestLab } from "./test-lab.ts";

const SERVICE: Service = { ...ControlService, ...LocalService };
export const RPCS: readonly string[] = [...Object.keys(ControlService), ...Object.keys(LocalService)];

/** No object has this name. As an image, it is not looked up on Docker Hub. */
const MISSING = "127.0.0.1:1/none";

const RELAY = `const net = require("node:net"), [path, host, port] = process.argv.slice(1);
net.createServer((a) => { const b = net.connect(port, host); require("node:stream").pipeline(a, b, a, () => {}); })
  .listen(path, () => console.log("ready"));
process.stdin.on("end", process.exit).resume();`;

/** Returns a Unix socket that leads to the node's cluster port, which only the lab's namespaces can reach. */
export function relayClusterPort(lab: TestLab, node: string): Promise<string> {
  return relayPort(lab, node, 2377);
}

export async function relayPort(lab: TestLab, node: string, port: number): Promise<string> {
  const path = `${lab.scratch}/${node}-${port}.sock`;
  const netns = `--net=/run/netns/${labNodePaths(lab.lab.name, node).netns}`;
  const child = spawn("nsenter", [netns, process.execPath, "-e", RELAY, path, lab.address(node), String(port)]);
  after(() => child.kill());
  await once(child.stdout, "data");
  return path;
}

export interface UserClient {
  /** Takes a route such as "GET /nodes/{ref}", or an RPC. Resolves with "ok" or "CODE: message". */
  call(name: string, signal?: AbortSignal): Promise<string>;
  close(): void;
}

export function userClient(path: string, tls: { ca: string; cert?: string; key?: string }): UserClient {
  const dial = async (signal: AbortSignal) => {
    const socket = connect({ ...tls, socket: connectUnix(path), servername: USER_SERVER_NAME });
    closeOnAbort(socket, signal);
    await once(socket, "secureConnect");
    return socket;
  };
  const link = new Link("the manager", dial, new AbortController().signal);
  const session = reconnecting(link.peer, () => upgradeToRpc(link, 30_000));
  const client = createRemoteClient(SERVICE, session);
  const send = async (name: string, signal: AbortSignal): Promise<void> => {
    const method = SERVICE[name];
    if (method === undefined) {
      const http = new HttpTransport(link, signal);
      const response = await http.stream(name as never, { ref: MISSING });
      // Other responses are read to their end, so that the connection is reused.
      if (name !== "GET /events") await buffer(response);
      return;
    }
    const empty = method.requestDeserialize(Buffer.alloc(0));
    const call = client[name] as (input: unknown, options: object) => Promise<unknown> | AsyncIterable<unknown>;
    const answer = call(method.requestStream ? Readable.from([empty]) : empty, { signal });
    await (answer instanceof Promise ? answer : answer[Symbol.asyncIterator]().next());
  };
  return {
    async call(name, parent = link.signal) {
      const over = new AbortController();
      try {
        await send(name, AbortSignal.any([parent, over.signal]));
        return "ok";
      } catch (error) {
        if (!isSwarmError(error)) throw error;
        return `${error.code}: ${error.message}`;
      } finally {
        over.abort();
      }
    },
    close: link.close,
  };
}
