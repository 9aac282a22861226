// Encodes tar headers and blocks deterministically. Headers are ustar, with a PAX header on request or when a value
// does not fit. Names are byte strings (latin1). The tar reader is in native/.

export interface TarMember {
  /** A byte string (latin1). Paths over 100 bytes go into a PAX header. */
  readonly path: string;
  /** Type flag: "0" file (the default), "1" hardlink, "2" symlink, "3" character, "4" block, "5" directory, "6" fifo. */
  readonly type?: string;
  readonly linkPath?: string;
  /** Default: 0755 for directories, otherwise 0644. */
  readonly mode?: number;
  readonly uid?: number;
  readonly gid?: number;
  /** Integer Unix seconds. Default: 0. */
  readonly mtimeS?: number;
  readonly deviceMajor?: number;
  readonly deviceMinor?: number;
  readonly data?: Uint8Array;
  /** Additional PAX records. */
  readonly pax?: Readonly<Record<string, string | Uint8Array>>;
}

const BLOCK = 512;

/** The end-of-archive marker. */
export const TAR_END: Uint8Array = Buffer.alloc(2 * BLOCK);

/** Encodes one member's headers and data. */
export function memberBlocks(member: TarMember): Buffer[] {
  const data = Buffer.from(member.data ?? []);
  return [memberHeader({ ...member, size: data.length }), padToBlock(data)];
}

/** Encodes a member's headers. The caller appends `size` bytes of data, padded to whole blocks. */
export function memberHeader(member: Omit<TarMember, "data"> & { readonly size: number }): Buffer {
  const { path, linkPath = "", size, uid = 0, gid = 0, mtimeS = 0 } = member;
  const records = new Map<string, Uint8Array>();
  for (const [key, value] of Object.entries(member.pax ?? {})) records.set(key, Buffer.from(value as string));
  if (path.length > 100) records.set("path", Buffer.from(path, "latin1"));
  if (linkPath.length > 100) records.set("linkpath", Buffer.from(linkPath, "latin1"));
  const numbers = { size, uid, gid, mtime: mtimeS };
  for (const [key, value] of Object.entries(numbers)) {
    if (!fits(key, value) && !records.has(key)) records.set(key, Buffer.from(String(value)));
  }
  const body = Buffer.concat([...records].map(([key, value]) => paxRecord(key, value)));
  const extended =
    body.length === 0 ? [] : [tarHeader({ path: "PaxHeader", type: "x", size: body.length }), padToBlock(body)];
  const shown = Object.fromEntries(Object.entries(numbers).map(([key, value]) => [key, fits(key, value) ? value : 0]));
  const header = tarHeader({ ...member, size: 0, ...shown, mtimeS: shown["mtime"] ?? 0 });
  return Buffer.concat([...extended, header]);
}

/** Whether a number fits its ustar header field. */
function fits(key: string, value: number): boolean {
  return value >= 0 && value < 8 ** (key === "size" || key === "mtime" ? 11 : 7);
}

/** A ustar header. */
export function tarHeader(fields: Omit<TarMember, "data" | "pax"> & { readonly size: number }): Buffer {
  const block = Buffer.alloc(BLOCK);
  const type = fields.type ?? "0";
  block.write(fields.path.slice(0, 100), 0, "latin1");
  octal(block, { at: 100, length: 8, value: fields.mode ?? (type === "5" ? 0o755 : 0o644) });
  octal(block, { at: 108, length: 8, value: fields.uid ?? 0 });
  octal(block, { at: 116, length: 8, value: fields.gid ?? 0 });
  octal(block, { at: 124, length: 12, value: fields.size });
  octal(block, { at: 136, length: 12, value: fields.mtimeS ?? 0 });
  block.write(type, 156, "latin1");
  block.write((fields.linkPath ?? "").slice(0, 100), 157, "latin1");
  block.write("ustar\x0000", 257, "latin1");
  octal(block, { at: 329, length: 8, value: fields.deviceMajor ?? 0 });
  octal(block, { at: 337, length: 8, value: fields.deviceMinor ?? 0 });
  return withChecksum(block);
}

/** Writes the checksum into a header. */
export function withChecksum(block: Buffer): Buffer {
  block.fill(" ", 148, 156);
  const sum = block.reduce((total, byte) => total + byte, 0);
  block.write(`${sum.toString(8).padStart(6, "0")}\0 `, 148, "latin1");
  return block;
}

/** Encodes "LENGTH KEY=VALUE\n", where the length includes its own digits. */
export function paxRecord(key: string, value: Uint8Array): Buffer {
  const rest = Buffer.concat([Buffer.from(` ${key}=`, "latin1"), value, Buffer.from("\n")]);
  let length = rest.length + 1;
  while (rest.length + String(length).length !== length) length = rest.length + String(length).length;
  return Buffer.concat([Buffer.from(String(length)), rest]);
}

function octal(block: Buffer, field: { readonly at: number; readonly length: number; readonly value: number }): void {
  block.write(field.value.toString(8).padStart(field.length - 1, "0"), field.at, "latin1");
}

/** Pads `data` to whole blocks. */
export function padToBlock(data: Buffer): Buffer {
  return Buffer.concat([data, Buffer.alloc((BLOCK - (data.length % BLOCK)) % BLOCK)]);
}
