// Serves the dashboard on 127.0.0.1 until Ctrl-C, and prints sign-in links.

import { createInterface } from "node:readline";
import { aborted, childSignal } from "../../../proto/base/abort.ts";
import { SwarmError, errorText, preconditionError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { Access } from "../../dashboard/server/access.ts";
import { type Dashboard, openDashboard } from "../../dashboard/server/dashboard.ts";
import { type Context, inform, print, warn } from "../context.ts";
import { enclosingLab } from "./lab.ts";
import type { Source } from "./source.ts";

/** The first of `ports` that is free is used. */
export async function serveOnLoopback(context: Context, source: Source, ports: readonly number[]): Promise<void> {
  await checkManager(source, context.signal);
  const dashboard = await listen(ports);
  const serving = new AbortController();
  const access: Access = { ...source, env: context.env, signal: serving.signal };
  // The dashboard also works without input, for example under nohup.
  const lines = createInterface(context.stdin).on("error", () => undefined);
  try {
    const link = dashboard.link(access);
    await printHints(context, new URL(link).port);
    inform(context, "Open this link to sign in. It works once: press Enter for another, or Ctrl-C to stop.");
    print(context, link);
    lines.on("line", () => print(context, dashboard.link(access)));
    await aborted(context.signal);
  } finally {
    lines.close();
    serving.abort(new SwarmError("Cancelled", "the dashboard was stopped"));
    await dashboard.close();
  }
}

/** Needs no quorum, because the page is most useful when something is wrong. */
async function checkManager(source: Source, parent: AbortSignal): Promise<void> {
  using check = childSignal(parent);
  try {
    if (await (await source.connect(check.signal).system()).isManager()) return;
    throw preconditionError(
      'this node is not a manager: run the dashboard on a manager, select one with --context, or create a cluster with "tsswarm swarm init"',
    );
  } finally {
    check.abort();
  }
}

async function listen([port = 0, ...others]: readonly number[]): Promise<Dashboard> {
  try {
    return await openDashboard({ listen: { host: "127.0.0.1", port } });
  } catch (error) {
    const failure = [error, (error as Error).cause].find(
      (each) => (each as NodeJS.ErrnoException | undefined)?.syscall === "listen",
    );
    if (failure === undefined) throw error;
    if (others.length > 0) return listen(others);
    const message = `cannot listen on port ${port}: ${errorText(failure)}; choose another --port, or 0 for any free one`;
    throw new SwarmError("FailedPrecondition", message, { cause: error });
  }
}

async function printHints(context: Context, port: string): Promise<void> {
  const { env } = context;
  const lab = await enclosingLab(env);
  const [, , server, sshPort] = env["SSH_CONNECTION"]?.split(" ") ?? [];
  if (lab !== undefined)
    warn(
      context,
      asWarning(
        "lab-address",
        `WARNING: browsers on the host cannot reach a lab node's loopback address. Run "tsswarm dashboard --lab ${lab}" on the host.`,
      ),
    );
  else if (server !== undefined) {
    const destination = `${sshPort === "22" ? "" : `-p ${sshPort} `}${env["SUDO_USER"] ?? env["USER"] ?? "USER"}@${server}`;
    inform(
      context,
      `To reach it from your own computer, run there: ssh -N -L ${port}:127.0.0.1:${port} ${destination}`,
    );
  }
}
