// Signing in to `tsswarm dashboard --lab` and out again, and what pages on other ports of localhost can do.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type IncomingHttpHeaders, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import type { Page } from "playwright-core";
import { WebSocketServer } from "ws";
import { openTestLab } from "../support/test-lab.ts";
import { checkPage, launchBrowser, openPage, startDashboard } from "./support/browser.ts";

const SESSION = `localStorage.getItem("tsswarm.session")`;

const lab = await openTestLab({ name: "signin", workers: 0 });
const browser = await launchBrowser();

const start = (port = "0") => startDashboard(["dashboard", "--lab", lab.lab.name, "--port", port]);
/** The name comes from the server, so it proves that the page is signed in. */
const untilSignedIn = (page: Page) => page.getByText(`lab ${lab.lab.name}`, { exact: true }).first().waitFor();

async function openTab(page: Page, url: string): Promise<Page> {
  const tab = await page.context().newPage();
  await tab.goto(url);
  return tab;
}

/** Another application on localhost. It records what it receives, and welcomes every WebSocket. */
async function openOtherServer(t: TestContext, port = 0) {
  const received: (IncomingHttpHeaders | string)[] = [];
  const server = createServer(({ headers }, response) => {
    received.push(headers);
    response.writeHead(200, { "content-type": "text/html" }).end("<title>Other</title>");
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  new WebSocketServer({ server }).on("connection", (socket, { headers }) => {
    received.push(headers);
    socket.on("message", (data: Buffer) => {
      received.push(data.toString());
      socket.send(JSON.stringify({ type: "welcome", session: "other", script: "" }));
    });
  });
  t.after(() => server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, received };
}

test("a link works once, and its session covers reloads and tabs until it is signed out", async () => {
  const { link } = await start();
  const page = await openPage(browser, link);
  await untilSignedIn(page);
  assert.equal(page.url(), new URL("/", link).href);
  await page.reload();
  await untilSignedIn(page);
  const tab = await openTab(page, link);
  await untilSignedIn(tab);

  const stranger = await browser.newPage();
  await stranger.goto(link);
  await stranger.getByText("The link was already used").waitFor();

  const token = await page.evaluate(SESSION);
  await page.getByRole("button", { name: "Sign out" }).click();
  for (const each of [page, tab]) await each.getByText("You signed out").waitFor();
  assert.equal(await page.evaluate(SESSION), null);
  await checkPage(page);
  await stranger.evaluate(`localStorage.setItem("tsswarm.session", ${JSON.stringify(token)})`);
  await stranger.reload();
  await stranger.getByText("The session has ended").waitFor();
});

test("after a restart, a link that is pasted into one tab signs in all of them", async () => {
  const first = await start();
  const page = await openPage(browser, first.link);
  const tab = await openTab(page, "/nodes");
  await untilSignedIn(tab);
  await first.kill("SIGINT");
  for (const each of [page, tab]) await each.getByText("The dashboard was stopped").waitFor();
  await page.goto((await start(new URL(first.link).port)).link);
  for (const each of [page, tab]) await untilSignedIn(each);
  assert.equal(new URL(tab.url()).pathname, "/nodes");
});

test("a page on another port gets no token, no WebSocket and no frame", async (t) => {
  const { link } = await start();
  const { origin } = new URL(link);
  const page = await openPage(browser, link);
  const { received, url } = await openOtherServer(t);
  const other = await openTab(page, url);
  assert.equal(await other.evaluate(SESSION), null);
  assert.deepEqual(await page.context().cookies(), []);
  assert.ok(!JSON.stringify(received).includes(String(await page.evaluate(SESSION))));

  const connect = `new Promise((resolve) => {
    const socket = new WebSocket("${origin.replace("http", "ws")}/socket");
    socket.onopen = socket.onerror = ({ type }) => resolve(type);
  })`;
  assert.deepEqual([await page.evaluate(connect), await other.evaluate(connect)], ["open", "error"]);
  const failed = other.waitForEvent("requestfailed", (request) => request.url() === `${origin}/`);
  await other.setContent(`<iframe src="${origin}/"></iframe>`);
  assert.match((await failed).failure()?.errorText ?? "", /BLOCKED_BY_RESPONSE/);
});

test("a process that takes over the port does not get the token", async (t) => {
  const { kill, link } = await start();
  const page = await openPage(browser, link);
  const token = String(await page.evaluate(SESSION));
  await kill("SIGKILL");
  const { received } = await openOtherServer(t, Number(new URL(link).port));
  await page.getByText("The session has ended, or the dashboard was restarted").waitFor();
  assert.match(JSON.stringify(received), /challenge/);
  assert.ok(!JSON.stringify(received).includes(token));
});
