// The page's files, read once into a table, so that no request reaches the file system.

import { existsSync, readFileSync, readdirSync } from "node:fs";
import { extname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { brotliCompress, constants, gzip } from "node:zlib";
import { preconditionError } from "../../../../proto/base/errors.ts";

/** In a package, the page is next to the bundle. */
export const ASSETS_DIR: string = fileURLToPath(
  new URL(import.meta.url.endsWith(".ts") ? "../../../../dist/dashboard" : "dashboard", import.meta.url),
);
export const ASSETS_PATH = "/assets/";

const PAGE = "index.html";
const TYPES: Readonly<Record<string, string>> = {
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
  ".html": "text/html; charset=utf-8",
};

export type Encoding = "br" | "gzip" | "identity";

export interface Asset {
  readonly type: string;
  /** Compresses on first use, in the thread pool. */
  readonly body: (encoding: Encoding) => Promise<Buffer>;
}

export interface Assets {
  readonly page: Asset;
  /** By URL path. Each name contains a hash of the content. */
  readonly files: ReadonlyMap<string, Asset>;
  /** The URL path of the page's script. */
  readonly script: string;
}

export function loadAssets(dir: string): Assets {
  if (!existsSync(join(dir, PAGE)))
    throw preconditionError(
      `the dashboard's files are missing from ${dir}: install tsswarm again, or run "npm run build" in a clone`,
    );
  const names = readdirSync(dir).filter((name) => name !== PAGE && extname(name) in TYPES);
  return {
    page: readAsset(join(dir, PAGE)),
    files: new Map(names.map((name) => [ASSETS_PATH + name, readAsset(join(dir, name))])),
    script: /<script [^>]*src="([^"]+)"/.exec(readFileSync(join(dir, PAGE), "utf8"))?.[1] ?? "",
  };
}

function readAsset(path: string): Asset {
  const content = readFileSync(path);
  const bodies: Partial<Record<Encoding, Promise<Buffer>>> = { identity: Promise.resolve(content) };
  const compress = (encoding: Encoding): Promise<Buffer> =>
    encoding === "br"
      ? promisify(brotliCompress)(content, { params: { [constants.BROTLI_PARAM_QUALITY]: 9 } })
      : promisify(gzip)(content, { level: 9 });
  return { type: TYPES[extname(path)] ?? "", body: (encoding) => (bodies[encoding] ??= compress(encoding)) };
}
