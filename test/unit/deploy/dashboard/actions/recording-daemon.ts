// A fake daemon that records its requests. It accepts every change and denies every watch, which ends an operation.

import type { DaemonClient } from "../../../../../deploy/client/client.ts";
import { withChecks } from "../../../../../deploy/client/compatibility.ts";
import type { Action, ActionItem } from "../../../../../deploy/dashboard/api/actions.ts";
import { serveAction } from "../../../../../deploy/dashboard/server/actions/serve.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { ControlService } from "../../../../../proto/gen/control.ts";
import { LocalService } from "../../../../../proto/gen/local.ts";
import { Node, Service, StoredFile } from "../../../../../proto/gen/objects.ts";
import { VERSION } from "../../../../../proto/model/levels.ts";
import { parseRoute } from "../../../../../proto/model/routes/text.ts";
import type { Client, Method } from "../../../../../proto/rpc/methods.ts";

const SPEC = {
  name: "web",
  mode: { $case: "replicated", value: { replicas: 2 } },
  autoscale: { min: 1, max: 4, memoryBytes: 123_456_789, downDelayMs: 90_000 },
  routes: {
    routes: [
      "a.test:80,host=b.test,tls=internal,basic-auth=users,compress",
      "c.test:80,request-header=x-token:hunter2,forward-auth=auth:80/?key=hunter2",
    ].map(parseRoute),
  },
  task: {
    container: { image: "web:1", env: ["A=1", "B=2", "BARE", "C=3"] },
    limits: { nanoCpus: 1e9, memoryBytes: 2 ** 26, memorySwapBytes: 2 ** 27, pids: 9 },
  },
} as const;
const service = Service.create({ id: "s1", meta: { version: 7 }, spec: SPEC, previousSpec: SPEC });
const node = Node.create({ id: "w1", meta: { version: 3 }, spec: { availability: 1, labels: { tier: "db" } } });
const RESPONSES: Readonly<Record<string, object>> = {
  version: { version: VERSION },
  getService: service,
  updateService: { service },
  steerUpdate: service,
  listRevisions: { revisions: [{ number: 4, spec: service.spec }] },
  getFile: { file: StoredFile.create({ id: "f1", current: 1, spec: { name: "key" } }) },
  getNode: node,
  updateNode: node,
};

export class RecordingDaemon {
  readonly calls: [method: string, request: unknown][] = [];
  readonly control = this.#client(ControlService) as Client<ControlService>;
  readonly local = this.#client(LocalService) as Client<LocalService>;

  /** Returns what the page receives. Without a token, the action is only planned. */
  serve(
    action: Action,
    {
      env,
      token = "",
      typedName = "",
    }: { env?: Record<string, string> | undefined; token?: string; typedName?: string } = {},
  ): Promise<ActionItem[]> {
    const client = {
      control: () => Promise.resolve(withChecks(this.control, () => Promise.resolve(this.local))),
      local: () => Promise.resolve(this.local),
    } as DaemonClient;
    const caller = { client, env, signal: new AbortController().signal };
    return Array.fromAsync(serveAction(caller, { action: JSON.stringify(action), token, typedName }));
  }

  requestsOf(method: string): unknown[] {
    return this.calls.filter(([name]) => name === method).map(([, request]) => request);
  }

  #client(methods: Readonly<Record<string, Method>>): unknown {
    const entries = Object.entries(methods).map(([name, method]) => {
      const unary = async (input: never): Promise<object> => {
        for await (const request of method.requestStream ? (input as AsyncIterable<never>) : [input])
          this.calls.push([name, method.requestDeserialize(method.requestSerialize(request))]);
        if (name.startsWith("watch")) throw new SwarmError("PermissionDenied", "no watch");
        return { ...(method.responseDeserialize(Buffer.alloc(0)) as object), ...RESPONSES[name] };
      };
      async function* stream(input: never): AsyncGenerator<object> {
        yield await unary(input);
      }
      return [name, method.responseStream ? stream : unary];
    });
    return Object.fromEntries(entries);
  }
}
