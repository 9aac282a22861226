// `tsswarm context login`: saves a short-lived context after single sign-on in the browser.

import { spawn } from "node:child_process";
import { platform } from "node:os";
import type { Command } from "commander";
import { printUtc } from "../../../proto/base/timestamp.ts";
import { savedContext } from "../../client/contexts/selection.ts";
import { type LoginRequest, loginContext } from "../../client/operations/user/login.ts";
import { type Context, inform, print } from "../context.ts";
import { parseIntegerFlag } from "../options.ts";

const OPENERS: Partial<Record<NodeJS.Platform, readonly string[]>> = {
  darwin: ["open"],
  win32: ["rundll32", "url.dll,FileProtocolHandler"],
};

export function addLogin(command: Command, context: Context): void {
  const { env } = context;
  command
    .description("Sign in at a cluster's dashboard with single sign-on, and save a short-lived context")
    .argument("<url>")
    .option("--name <string>", "Name of the context (default: that of the last login at the URL, or its host)")
    .option("--no-open", "Only print the link, without opening a browser")
    .option("--port <uint>", "Port on 127.0.0.1 that the browser returns to (default: any free one)", (text) =>
      parseIntegerFlag(text, { flag: "--port", min: 1_024, max: 65_535 }),
    )
    .action(async (url: string, options: Pick<LoginRequest, "name" | "port"> & { readonly open: boolean }) => {
      const { certificate, name } = await loginContext(context, { ...options, url, env }, (link) => {
        inform(context, `Open this link in a browser on this computer within 5 minutes:\n${link.url}`);
        if (env["SSH_CONNECTION"] !== undefined)
          inform(context, "Over SSH, use --port PORT and forward it with: ssh -L PORT:127.0.0.1:PORT");
        else if (options.open && context.stderr.isTTY === true) openBrowser(context, link.url);
      });
      const { endpoints, expiresAtMs } = certificate;
      print(context, name);
      inform(context, `Logged in to ${endpoints.join(", ")}: ${certificate.name}`);
      inform(
        context,
        `The context expires at ${printUtc(expiresAtMs - (expiresAtMs % 1_000))}. To renew it, run this command again.`,
      );
      if (savedContext(env) !== name) inform(context, `To select it, run "tsswarm context use ${name}".`);
    });
}

function openBrowser({ env }: Context, url: string): void {
  const [program = "xdg-open", ...args] = OPENERS[platform()] ?? [];
  // Without a browser, the printed link still works.
  spawn(program, [...args, url], { env, detached: true, stdio: "ignore" })
    .on("error", () => undefined)
    .unref();
}
