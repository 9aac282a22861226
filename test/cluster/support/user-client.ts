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
import { isSwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { ControlService } from "../../../proto/gen/control.ts";
import { LocalService } from "../../../proto/gen/local.ts";
import type { StreamFrame } from "../../../proto/gen/streams.ts";
import { USER_SERVER_NAME } from "../../../proto/model/users/user.ts";
import type { Service } from "../../../proto/rpc/methods.ts";
import type { TestLab } from "./test-lab.ts";

const SERVICE: Service = { ...ControlService, ...LocalService };
export const RPCS: readonly string[] = [...Object.keys(ControlService), ...Object.keys(LocalService)];

/** No object has this name. As an image, it is not looked up on Docker Hub. */
const MISSING = "127.0.0.1:1/none";

let relays = 0;

const RELAY = `const net = require("node:net"), [path, host, port] = process.argv.slice(1);
net.createServer((a) => { const b = net.connect(port, host); require("node:stream").pipeline(a, b, a, () => {}); })
  .listen(path, () => console.log("ready"));
process.stdin.on("end", process.exit).resume();`;

/** Returns a Unix socket that leads to the node's cluster port, which only the lab's namespaces can reach. */
export function relayClusterPort(lab: TestLab, node: string): Promise<string> {
  return relayPort(lab, node, 2377);
}

export async function relayPort(lab: TestLab, node: string, port: number): Promise<string> {
  const path = `${lab.scratch}/${node}-${port}-${(relays += 1)}.sock`;
  const netns = `--net=/run/netns/${labNodePaths(lab.lab.name, node).netns}`;
  const child = spawn("nsenter", [netns, process.execPath, "-e", RELAY, path, lab.address(node), String(port)]);
  after(() => child.kill());
  await once(child.stdout, "data");
  return path;
}

export interface UserClient {
  /** Takes a route such as "GET /nodes/{ref}", or an RPC. Resolves with "ok" or "CODE: message". */
  call(name: string, signal?: AbortSignal, request?: object): Promise<string>;
  /** Like `call`, but reads a stream to its end, and reports an error in it. */
  complete(name: string, request: object): Promise<string>;
  /** Returns the responses until the call ends or the signal aborts, followed by the error, if any. */
  read(name: string, request: object, signal: AbortSignal): Promise<Buffer>;
  close(): void;
}

interface Sent {
  readonly request: object;
  readonly signal: AbortSignal;
  readonly toEnd: boolean;
  readonly onResponse?: (bytes: Uint8Array) => void;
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
  const send = async (name: string, { onResponse, request, signal, toEnd }: Sent): Promise<void> => {
    const method = SERVICE[name];
    if (method === undefined) {
      const response = await new HttpTransport(link, signal).stream(name as never, { ref: MISSING, ...request });
      // Other responses are read to their end, so that the connection is reused.
      const body = name === "GET /events" && onResponse === undefined ? "" : String(await buffer(response));
      onResponse?.(Buffer.from(body));
      if (toEnd && body.includes('"errorDetail"')) throw preconditionError(body);
      return;
    }
    const message = { ...(method.requestDeserialize(Buffer.alloc(0)) as object), ...request };
    const call = client[name] as (input: unknown, options: object) => Promise<unknown> | AsyncIterable<StreamFrame>;
    const stream = Symbol.asyncIterator in request ? request : Readable.from([message]);
    const answer = call(method.requestStream ? stream : message, { signal });
    const report = (response: unknown): void => onResponse?.(method.responseSerialize(response));
    if (answer instanceof Promise) report(await answer);
    else
      for await (const response of answer) {
        report(response);
        const { frame } = response;
        if (!toEnd || frame?.$case === "exit") return;
        if (frame?.$case === "error") throw preconditionError(frame.value.message);
      }
  };
  const answerTo = async (name: string, sent: Sent): Promise<string> => {
    const over = new AbortController();
    try {
      await send(name, { ...sent, signal: AbortSignal.any([sent.signal, over.signal]) });
      return "ok";
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      return `${error.code}: ${error.message}`;
    } finally {
      over.abort();
    }
  };
  return {
    call: (name, signal = link.signal, request = {}) => answerTo(name, { request, signal, toEnd: false }),
    complete: (name, request) => answerTo(name, { request, signal: AbortSignal.timeout(30_000), toEnd: true }),
    read: async (name, request, signal) => {
      const parts: Uint8Array[] = [];
      const sent = { request, signal, toEnd: true, onResponse: (bytes: Uint8Array) => void parts.push(bytes) };
      const answer = await answerTo(name, sent).catch((error: unknown) => {
        if (!signal.aborted) throw error;
        return "";
      });
      return Buffer.concat([...parts, Buffer.from(answer)]);
    },
    close: link.close,
  };
}
