// Opens the dashboard in Debian's Chromium, and checks pages for script errors, foreign requests and accessibility.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { createInterface } from "node:readline";
import { after } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { type Browser, type BrowserContextOptions, type Page, chromium } from "playwright-core";
import { labNodePaths } from "../../../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../../../deploy/lab/process.ts";
import type { TestLab } from "../../support/test-lab.ts";

const AXE = readFileSync(fileURLToPath(import.meta.resolve("axe-core/axe.min.js")), "utf8");
export const PHONE = { width: 390, height: 844 } as const;

export interface RunningDashboard {
  readonly link: string;
  readonly stop: () => void;
  /** Waits until the process has exited. */
  readonly kill: (signal: NodeJS.Signals) => Promise<unknown>;
}

/** Runs a command such as ["dashboard", "--lab", name] until the test file ends, and waits for its sign-in link. */
export async function startDashboard(
  words: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<RunningDashboard> {
  const child = spawn(`${BIN_DIR}/tsswarm`, words, {
    env: { ...process.env, ...env },
    stdio: ["pipe", "pipe", "inherit"],
  });
  const stop = (): void => void child.kill();
  after(stop);
  const exited = new Promise((resolve) => child.once("exit", resolve));
  const kill: RunningDashboard["kill"] = (signal) => {
    child.kill(signal);
    return exited;
  };
  for await (const line of createInterface(child.stdout)) {
    const link = /http\S+#\S+/.exec(line)?.[0];
    if (link !== undefined) return { link, stop, kill };
  }
  throw new Error("tsswarm dashboard printed no link");
}

/** Runs the dashboard as root, on a node's socket. */
export function startDashboardOn({ lab }: TestLab, node: string): Promise<RunningDashboard> {
  return startDashboard(["dashboard", "--port", "0"], {
    TSSWARM_HOST: `unix://${labNodePaths(lab.name, node).socket}`,
  });
}

export async function launchBrowser(flags: readonly string[] = []): Promise<Browser> {
  const browser = await chromium.launch({ executablePath: "/usr/bin/chromium", args: ["--no-proxy-server", ...flags] });
  after(() => browser.close());
  return browser;
}

const problems = new WeakMap<Page, string[]>();

/** A page in a new browser profile that may request only `origins`. `page.goto` takes paths on the first. */
export async function newPage(
  browser: Browser,
  origins: readonly string[],
  options: BrowserContextOptions,
): Promise<Page> {
  const [origin = ""] = origins;
  const context = await browser.newContext({ baseURL: origin, viewport: { width: 1360, height: 850 }, ...options });
  context.setDefaultTimeout(60_000);
  const page = await context.newPage();
  const found: string[] = [];
  problems.set(page, found);
  page.on("pageerror", (error) => found.push(error.message));
  page.on("dialog", (dialog) => {
    found.push(`a script opened a dialog: ${dialog.message()}`);
    // After a failure, the prompt about unsaved edits would block the remaining tests.
    void dialog.accept();
  });
  page.on("console", (message) => /Content Security Policy|Trusted/.test(message.text()) && found.push(message.text()));
  page.on(
    "request",
    (request) =>
      origins.some((each) => request.url().startsWith(`${each}/`)) || found.push(`requested ${request.url()}`),
  );
  return page;
}

/** Opens a link in a new browser profile. `page.goto` then takes paths. */
export async function openPage(browser: Browser, link: string, options: BrowserContextOptions = {}): Promise<Page> {
  const page = await newPage(browser, [new URL(link).origin], options);
  await page.goto(link);
  const deadline = performance.now() + 30_000;
  while ((await page.evaluate(`localStorage.getItem("tsswarm.session")`)) === null) {
    assert.ok(performance.now() < deadline, "the page did not sign in");
    await sleep(50);
  }
  return page;
}

const seriousIn = (
  selector: string | undefined,
): string => `axe.run(${selector === undefined ? "document" : JSON.stringify(selector)}).then(({ violations }) => violations
  .filter(({ impact }) => impact === "serious" || impact === "critical")
  .map(({ id, nodes }) => id + ": " + nodes[0].html + " " + nodes[0].failureSummary))`;

let screenshots = 0;

/** With TSSWARM_TEST_SCREENSHOTS, saves the page to that directory at both widths and in both themes. */
async function saveScreenshots(page: Page): Promise<void> {
  const dir = process.env["TSSWARM_TEST_SCREENSHOTS"];
  if (dir === undefined) return;
  const name = `${dir}/${basename(process.argv[1] ?? "", ".test.ts")}-${++screenshots}`;
  for (const size of [page.viewportSize() ?? PHONE, PHONE])
    for (const colorScheme of ["light", "dark"] as const) {
      await page.setViewportSize(size);
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: `${name}-${size.width}-${colorScheme}.png`, fullPage: true });
    }
}

/** Checks the current page in the light theme on a desktop, and in the dark theme on a phone. */
export async function checkPage(page: Page, selector?: string): Promise<void> {
  const desktop = page.viewportSize() ?? PHONE;
  if ((await page.evaluate("typeof axe")) === "undefined") await page.evaluate(AXE);
  await page.emulateMedia({ colorScheme: "light", reducedMotion: "reduce" });
  assert.deepEqual(await page.evaluate(seriousIn(selector)), []);
  await saveScreenshots(page);
  await page.emulateMedia({ colorScheme: "dark" });
  await page.setViewportSize(PHONE);
  assert.deepEqual(await page.evaluate(seriousIn(selector)), []);
  assert.equal(await page.evaluate("document.documentElement.scrollWidth"), PHONE.width, "the page scrolls sideways");
  await page.emulateMedia({ colorScheme: "light" });
  await page.setViewportSize(desktop);
  assert.deepEqual(problems.get(page), []);
}
