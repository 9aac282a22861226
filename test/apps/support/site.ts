// A lab whose worker's router serves one HTTPS site to Chromium. The images and tasks are on the manager.

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { type TarMember, writeTar } from "../../../deploy/packaging/demo-image/tar-writer.ts";
import { launchBrowser } from "../../cluster/dashboard/support/browser.ts";
import { openForward } from "../../cluster/dashboard/support/forward.ts";
import { type TestLab, openTestLab } from "../../cluster/support/test-lab.ts";

/** Browsers resolve it to the loopback address. */
export const HOST = "site.localhost";
export const ON_MANAGER = "{ constraints: [node.role==manager] }";

export interface Site {
  readonly lab: TestLab;
  readonly origin: string;
  /** Script errors, error statuses and plain HTTP requests of all visitors. */
  readonly problems: readonly string[];
  /** Opens a page in a new browser profile. */
  readonly newVisitor: () => Promise<Page>;
}

/** The files of each image, by its name. */
type Images = Readonly<Record<string, readonly TarMember[]>>;

export async function importImages(lab: TestLab, images: Images): Promise<void> {
  const archive = join(lab.scratch, "image.tar");
  for (const [image, members] of Object.entries(images)) {
    await writeFile(archive, writeTar(members));
    await lab.run("import", archive, image);
  }
}

/** Imports the images and deploys the stack. */
export async function openSite(options: {
  readonly name: string;
  readonly images: Images;
  readonly stack: string;
}): Promise<Site> {
  const { images, name, stack } = options;
  const lab = await openTestLab({ name, workers: 1 });
  const forward = await openForward();
  await forward.to(lab, "w1", forward.port);
  await lab.run("swarm", "update", "--router-https-port", `${forward.port}`);
  await importImages(lab, images);
  const stackFile = join(lab.scratch, "stack.yml");
  await writeFile(stackFile, stack);
  await lab.run("stack", "deploy", "--detach=false", "-c", stackFile, name);

  const browser = await launchBrowser([`--host-resolver-rules=MAP ${HOST} 127.0.0.1, MAP * ~NOTFOUND`]);
  const origin = `https://${HOST}:${forward.port}`;
  const problems: string[] = [];
  const newVisitor = async (): Promise<Page> => {
    const page = await browser.newPage({ baseURL: origin, ignoreHTTPSErrors: true });
    page.setDefaultTimeout(90_000);
    page.on("pageerror", (error) => problems.push(error.message));
    page.on("request", (request) => request.url().startsWith("http:") && problems.push(request.url()));
    page.on(
      "response",
      (response) => response.status() >= 400 && problems.push(`${response.status()} ${response.url()}`),
    );
    return page;
  };
  return { lab, origin, problems, newVisitor };
}
