import { isUtf8 } from "node:buffer";
import { InvalidError } from "./errors.ts";

const mask = "[secret]";

/** A value that prints as a mask in logs, JSON and templates. */
export class Secret {
  readonly #bytes: Buffer;

  constructor(value: string | Uint8Array) {
    const isText = typeof value === "string" && value.isWellFormed();
    if (!isText && !(value instanceof Uint8Array)) {
      throw new InvalidError("a value must be well-formed text, a Uint8Array or a Secret");
    }
    this.#bytes = Buffer.from(value);
  }

  /** Returns the value as text, and throws if it is not UTF-8. */
  reveal(): string {
    if (!isUtf8(this.#bytes)) {
      throw new InvalidError("the value is not UTF-8 text: call revealBytes");
    }
    return this.#bytes.toString();
  }

  /** Returns a copy of the value that shares its memory with no other. */
  revealBytes(): Uint8Array<ArrayBuffer> {
    return new Uint8Array(this.#bytes);
  }

  toString(): string {
    return mask;
  }

  toJSON(): string {
    return mask;
  }

  [Symbol.for("nodejs.util.inspect.custom")](): string {
    return mask;
  }
}
