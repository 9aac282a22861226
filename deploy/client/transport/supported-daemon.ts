// Keeps calls from a daemon that is older than the preceding release, which would ignore parts of them without an error.

import { releaseOfVersion } from "../../../proto/model/levels.ts";
import { checkSupported } from "../../../proto/model/supported.ts";
import type { CallOptions, Service } from "../../../proto/rpc/methods.ts";
import type { Transports } from "./transports.ts";

type Method = (request: unknown, options: CallOptions) => unknown;

/** Reads the daemon's version before the first call. The call `version` is exempt, so that users can find it out. */
export function ofSupportedDaemon(transports: Transports): Transports {
  let isChecked = false;
  const accept = (version: string): void => {
    checkSupported("the daemon", releaseOfVersion(version));
    isChecked = true;
  };
  const check = async ({ signal, timeoutMs }: CallOptions): Promise<void> => {
    const options = { signal, ...(timeoutMs !== undefined && { timeoutMs }) };
    accept((await (await transports.local()).version({}, options)).version);
  };
  const guarded = <C extends object>(client: C, service: Service): C => {
    const entries = Object.entries(client as Record<string, Method>).map(([name, send]): [string, Method] => {
      const afterCheck: Method = async (request, options) => {
        await check(options);
        return send(request, options);
      };
      const streamAfterCheck: Method = async function* (request, options) {
        yield* (await afterCheck(request, options)) as AsyncIterable<unknown>;
      };
      const first = service[name]?.responseStream === true ? streamAfterCheck : afterCheck;
      return [name, (request, options) => (isChecked || name === "version" ? send : first)(request, options)];
    });
    return Object.fromEntries(entries) as C;
  };
  return {
    ...transports,
    local: async () => guarded(await transports.local(), (await import("../../../proto/gen/local.ts")).LocalService),
    control: async () =>
      guarded(await transports.control(), (await import("../../../proto/gen/control.ts")).ControlService),
    http: async () => {
      const http = await transports.http();
      if (isChecked) return http;
      // Commands that use only HTTP would start more slowly if they loaded the gRPC client for this.
      const [, version] = /^tsswarm\/(\S+)/.exec(await http.header("HEAD /_ping", { name: "server" })) ?? [];
      if (version !== undefined) accept(version);
      return http;
    },
  };
}
