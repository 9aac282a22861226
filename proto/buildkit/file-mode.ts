// Converts between the kernel's st_mode and Go's FileMode, which BuildKit uses in file lists.

const TYPE_MASK = 0o170000;
const REGULAR = 0o100000;

/** Directory, symlink, character device, block device, FIFO, socket. */
const TYPES = [
  { unix: 0o040000, go: 0x8000_0000 },
  { unix: 0o120000, go: 0x0800_0000 },
  { unix: 0o020000, go: 0x0420_0000 },
  { unix: 0o060000, go: 0x0400_0000 },
  { unix: 0o010000, go: 0x0200_0000 },
  { unix: 0o140000, go: 0x0100_0000 },
];

/** Setuid, setgid, sticky. */
const FLAGS = [
  { unix: 0o4000, go: 0x0080_0000 },
  { unix: 0o2000, go: 0x0040_0000 },
  { unix: 0o1000, go: 0x0010_0000 },
];

export function unixMode(mode: number): number {
  const type = TYPES.find(({ go }) => (mode & go) >>> 0 === go)?.unix ?? REGULAR;
  return FLAGS.reduce((sum, { unix, go }) => ((mode & go) === 0 ? sum : sum + unix), type + (mode & 0o777));
}

export function goMode(mode: number): number {
  const type = TYPES.find(({ unix }) => (mode & TYPE_MASK) === unix)?.go ?? 0;
  return FLAGS.reduce((sum, { unix, go }) => ((mode & unix) === 0 ? sum : sum + go), type + (mode & 0o777));
}
