// Uses WordPress over HTTP as its administrator, through the published port of the lab's entry node.

import assert from "node:assert/strict";
import type { TestLab } from "../../cluster/support/test-lab.ts";

export const PORT = 8080;
export const MEDIA = "/?rest_route=/wp/v2/media";

export interface Media {
  readonly id: number;
  readonly source_url: string;
}

export interface WordpressClient {
  readonly origin: string;
  /** Passes the flags to curl, and rejects on an error status. */
  readonly request: (path: string, flags?: readonly string[], input?: string) => Promise<string>;
  /** Installs WordPress and logs in. */
  readonly install: () => Promise<void>;
  /** The flags that authorize a request to the REST API. */
  readonly asAdmin: () => Promise<readonly string[]>;
  /** Adds a file to the media library, and returns the path of its URL. */
  readonly upload: (text: string) => Promise<string>;
  /** Downloads the files that the database lists. */
  readonly library: () => Promise<readonly string[]>;
}

export function wordpressClient(lab: TestLab): WordpressClient {
  const origin = `http://${lab.address("m1")}:${PORT}`;

  async function request(path: string, flags: readonly string[] = [], input = ""): Promise<string> {
    const jar = `${lab.scratch}/cookies`;
    const curl = ["curl", "-sS", "--fail-with-body", "--noproxy", "*", "-b", jar, "-c", jar];
    // WordPress knows only one origin.
    const entry = ["--connect-to", `::${lab.address(lab.entryNode)}:`];
    const { code, stderr, stdout } = await lab.on(lab.entryNode, [...curl, ...entry, ...flags, origin + path], {
      input,
    });
    assert.equal(code, 0, `${path}: ${stderr}${stdout}`);
    return stdout;
  }

  async function install(): Promise<void> {
    const form = "weblog_title=Blog&user_name=ann&admin_email=ann@example.com&admin_password=pw&admin_password2=pw";
    assert.match(await request("/wp-admin/install.php?step=2", ["-d", form]), /Success!/);
    await request("/wp-login.php", ["-d", "log=ann&pwd=pw"]);
  }

  async function asAdmin(): Promise<readonly string[]> {
    return ["-H", `X-WP-Nonce: ${await request("/wp-admin/admin-ajax.php?action=rest-nonce")}`];
  }

  async function upload(text: string): Promise<string> {
    const media = await request(MEDIA, [...(await asAdmin()), "-F", "file=@-;filename=notes.txt"], text);
    return new URL((JSON.parse(media) as Media).source_url).pathname;
  }

  async function library(): Promise<readonly string[]> {
    const texts = [];
    for (const { source_url } of JSON.parse(await request(`${MEDIA}&orderby=id&order=asc`)) as Media[])
      texts.push(await request(new URL(source_url).pathname));
    return texts;
  }

  return { origin, request, install, asAdmin, upload, library };
}
