// The dashboard while a cluster of three managers loses its leader, a node and its quorum, and while the daemon or the
// dashboard's server does not respond. The page is never reloaded.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Locator, Page, WebSocketRoute } from "playwright-core";
import { daemonPid } from "../../deploy/lab/process.ts";
import { defined } from "../../proto/base/assert.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";
import { checkPage, launchBrowser, openPage, startDashboardOn } from "../cluster/dashboard/support/browser.ts";

const MANAGERS = ["m1", "m2", "m3"];
const lab = await openTestLab({ name: "dfail", managers: MANAGERS.length, workers: 0 });
const { managerList } = await lab.local("m1").info({}, { signal: bound() });
const leader = defined(
  MANAGERS.find((node) => managerList.some((each) => each.leader && each.addr.startsWith(`${lab.address(node)}:`))),
  "the leader",
);
const [serving = "", other = ""] = MANAGERS.filter((node) => node !== leader);
const browser = await launchBrowser();
const page = await openOverview();

async function openOverview(): Promise<Page> {
  return openPage(browser, (await startDashboardOn(lab, serving)).link);
}

const bannerOf = (of: Page): Locator => of.locator(".banners").getByRole("alert");
const nodeOn = (of: Page, name: string): Locator => of.getByRole("article", { name, exact: true });
const problemOn = (of: Page, name: string): Locator => of.getByRole("link").filter({ hasText: name }).first();

/** Creates a service that needs attention, and waits until the pages show it. */
async function expectFollowed(name: string, pages: readonly Page[] = [page]): Promise<void> {
  const words = ["service", "create", "-d", "--name", name, "--constraint", "node.labels.absent==1", DEMO];
  const create = async (): Promise<true | undefined> => {
    const { code, stderr } = await lab.tsswarm(serving, words);
    return code === 0 || stderr.includes("already exists") || undefined;
  };
  await eventually(create, () => `${name} is created`, { stepMs: 200 });
  for (const each of pages) {
    await problemOn(each, name).waitFor();
    await bannerOf(each).waitFor({ state: "detached" });
  }
}

test("the page follows changes after the leader has failed, and shows the failed node", async () => {
  await nodeOn(page, leader).getByText("Leader").waitFor();
  await expectFollowed("before-election");
  await lab.powerOff(leader);
  await expectFollowed("after-election");
  await nodeOn(page, leader).getByText("Down", { exact: true }).waitFor();
  await nodeOn(page, serving).or(nodeOn(page, other)).getByText("Leader").waitFor();
});

test("without a quorum, pages say so and show the last state, then recover by themselves", async () => {
  await lab.kill(other);
  await bannerOf(page).filter({ hasText: "1 of 3 managers is reachable" }).waitFor();
  assert.match(await bannerOf(page).innerText(), /The cluster has no quorum\s+Showing data as of /);
  assert.ok(await problemOn(page, "after-election").isVisible());
  assert.equal(await page.getByRole("alert").count(), 1);
  await checkPage(page);

  const late = await openOverview();
  await bannerOf(late).filter({ hasText: "last state in this manager's history" }).waitFor();
  await problemOn(late, "after-election").waitFor();

  await lab.start(other);
  await expectFollowed("after-recovery", [page, late]);
  await late.close();
});

test("a daemon that hangs without closing its connections is reported", async () => {
  const pid = defined(daemonPid(lab.lab, serving), "the daemon's process");
  process.kill(pid, "SIGSTOP");
  try {
    await bannerOf(page).filter({ hasText: "The daemon is unreachable" }).waitFor();
    assert.ok(await problemOn(page, "after-recovery").isVisible());
  } finally {
    process.kill(pid, "SIGCONT");
  }
  await expectFollowed("after-hang");
});

test("a page that loses the dashboard's server says so, and reconnects", async () => {
  let isReachable = true;
  let socket: WebSocketRoute | undefined;
  const cut = await page.context().newPage();
  await cut.routeWebSocket(/./, (route) => (isReachable ? void (socket = route).connectToServer() : route.close()));
  await cut.goto("/");
  await problemOn(cut, "after-hang").waitFor();
  isReachable = false;
  await socket?.close();
  await bannerOf(cut).filter({ hasText: "Disconnected from the dashboard" }).waitFor();
  assert.match(await bannerOf(cut).innerText(), /Showing data as of /);
  assert.ok(await problemOn(cut, "after-hang").isVisible());
  isReachable = true;
  await expectFollowed("after-reconnect", [cut]);
});
