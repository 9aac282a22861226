// Estimates an object's encoded size, never too low, to keep a transaction within its limit without encoding everything
// twice.

const sizes = new WeakMap<object, number>();

/** Room for a tag, a length and a number. */
const FIELD_BYTES = 12;
/** Strings up to this length use the worst-case size per character, which is cheaper than counting. */
const SHORT_MAX = 48;
const CHARACTER_BYTES_MAX = 3;
/** Bytes per character of a key. Map keys are encoded and field names are not, but the two look the same. */
const KEY_MAY_BE_ENCODED = CHARACTER_BYTES_MAX;
/**
 * Sizes from this value up are cached, mainly for specs that many tasks share. Caching every object would slow garbage
 * collection.
 */
const REMEMBERED_MIN = 512;

/** Returns an upper bound on a message's encoded size. Large frozen parts are measured only once. */
export function approximateBytes(value: object): number {
  return bytesOfObject(value, KEY_MAY_BE_ENCODED);
}

function bytesOfObject(value: object, keyCharacterBytes: number): number {
  const isList = Array.isArray(value);
  if (isList && value.length === 0) return 0;
  let bytes = FIELD_BYTES;
  // These are plain objects with no inherited keys, and for-in is three times faster than Object.entries.
  for (const key in value) {
    // An item of a list is never a map, so its keys are field names and take no space.
    const size = bytesOf((value as Readonly<Record<string, unknown>>)[key], isList ? 0 : KEY_MAY_BE_ENCODED);
    if (size > 0) bytes += size + key.length * keyCharacterBytes;
  }
  return bytes;
}

function bytesOfPart(value: object, keyCharacterBytes: number): number {
  const known = sizes.get(value);
  if (known !== undefined) return known;
  const bytes = bytesOfObject(value, keyCharacterBytes);
  if (bytes >= REMEMBERED_MIN && Object.isFrozen(value)) sizes.set(value, bytes);
  return bytes;
}

/** Returns 0 for values that proto3 omits. */
function bytesOf(value: unknown, keyCharacterBytes: number): number {
  switch (typeof value) {
    case "string":
      if (value.length <= SHORT_MAX) return value.length === 0 ? 0 : value.length * CHARACTER_BYTES_MAX + FIELD_BYTES;
      return Buffer.byteLength(value) + FIELD_BYTES;
    case "number":
      return value === 0 ? 0 : FIELD_BYTES;
    case "boolean":
      return value ? FIELD_BYTES : 0;
    case "object":
      if (value === null) return 0;
      return ArrayBuffer.isView(value) ? value.byteLength + FIELD_BYTES : bytesOfPart(value, keyCharacterBytes);
    default:
      return 0;
  }
}
