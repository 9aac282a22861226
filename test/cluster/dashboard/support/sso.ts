// Single sign-on in a lab: a provider that the managers and the browser reach at the same address.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { after } from "node:test";
import type { Browser, Page } from "playwright-core";
import { labNodePaths } from "../../../../deploy/lab/lab.ts";
import { SsoSpec } from "../../../../proto/gen/sso.ts";
import { CLIENT, type TestProvider, startProvider } from "../../../support/servers/oidc-provider.ts";
import type { TestLab } from "../../support/test-lab.ts";
import { bound, eventually } from "../../support/timeouts.ts";
import { newPage } from "./browser.ts";

const RELAY = `const net = require("node:net"), [path, port] = process.argv.slice(1);
net.createServer((a) => require("node:stream").pipeline(a, net.connect(path), a, () => {}))
  .listen(port, "127.0.0.1", () => console.log("ready"));
process.stdin.on("end", process.exit).resume();`;

export interface LabSso {
  /** Of the dashboard. */
  readonly origin: string;
  readonly managers?: readonly string[];
  readonly lifetimeMs?: number;
}

/** Starts a provider, and makes it the cluster's. */
export async function setUpSso(
  lab: TestLab,
  { lifetimeMs = 0, managers = ["m1"], origin }: LabSso,
): Promise<TestProvider> {
  const provider = await startProvider([origin]);
  after(() => provider.close());
  const { caPem, issuer } = provider;
  const [path, { port }] = [`${lab.scratch}/provider.sock`, new URL(issuer)];
  const server = createServer((socket) =>
    pipeline(socket, connect(Number(port), "127.0.0.1"), socket, () => undefined),
  );
  await once(server.listen(path).unref(), "listening");
  for (const node of managers) {
    const netns = `--net=/run/netns/${labNodePaths(lab.lab.name, node).netns}`;
    const child = spawn("nsenter", [netns, process.execPath, "-e", RELAY, path, port]);
    after(() => child.kill());
    await once(child.stdout, "data");
  }
  const spec = SsoSpec.create({ issuer, caPem, lifetimeMs, clientId: CLIENT.clientId });
  await lab.control.setSso({ spec, clientSecret: CLIENT.clientSecret }, { signal: bound() });
  return provider;
}

/** Opens a URL in a new browser profile, as soon as the dashboard is served. */
export async function visit(browser: Browser, provider: TestProvider, url: string): Promise<Page> {
  const page = await newPage(browser, [new URL(url).origin, provider.issuer], { ignoreHTTPSErrors: true });
  await eventually(async () => (await page.goto(url).catch(() => undefined))?.ok() === true || undefined);
  return page;
}

/** Goes from the sign-in page through the provider. The caller waits for the outcome. */
export async function signInAs(page: Page, subject: string): Promise<void> {
  await page.getByRole("button", { name: /^(Sign in with|Approve)/ }).click();
  await page.getByRole("link", { name: subject, exact: true }).click();
}
