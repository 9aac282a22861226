// `tsswarm dashboard`: serves the web dashboard on loopback.

import type { Command } from "commander";
import { aborted } from "../../../proto/base/abort.ts";
import { openDashboard } from "../../dashboard/server/dashboard.ts";
import { openClient } from "../client/open.ts";
import { type Context, print } from "../context.ts";

export function addDashboard(command: Command, context: Context): void {
  command.option("--port <port>", "Port to listen on", "0").action(async (options: { readonly port: string }) => {
    const { env, signal } = context;
    const dashboard = await openDashboard({ listen: { host: "127.0.0.1", port: Number(options.port) } });
    const connect = (until: AbortSignal): ReturnType<typeof openClient>["client"] => {
      const { client, close } = openClient({ env }, until);
      until.addEventListener("abort", close, { once: true });
      return client;
    };
    print(context, dashboard.link({ cluster: "default", connect, env, signal }));
    await aborted(signal);
    process.exit(0);
  });
}
