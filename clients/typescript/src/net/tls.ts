// Loads certificates, and explains TLS failures.

import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { createSecureContext, SecureContext, SecureContextOptions, TLSSocket } from "node:tls";
import { invalid } from "../core/arguments";
import type { TlsSources } from "../core/options";

export const TLS_REQUIRED =
  "the port requires TLS; use tls:// or https:// in RUKUN_ENDPOINTS and set RUKUN_CA";

const CLIENT_CERTIFICATE_ALERT = new RegExp("alert (certificate (required|expired|revoked)|" +
  "unknown ca|(bad|unsupported) certificate)");

/** Such a value may be a key without its PEM header, so no message may quote it. */
const BASE64_RUN = /[A-Za-z0-9+/]{64}/;

function isPem(source: string): boolean {
  return source.includes("-----BEGIN");
}

/** Runs `action`, and blames one of the sources if it fails. */
function blaming<T>(name: keyof TlsSources, source: string, action: () => T): T {
  try {
    return action();
  } catch (error) {
    const { reason, message } = error as Error & { reason?: string };
    throw invalid(name, `${isPem(source) ? "the PEM text" : source.slice(0, 200)}: ` +
      `${reason ?? message}; check ${name === "ca" ? "RUKUN_CA" : "RUKUN_CERT and RUKUN_KEY"}`);
  }
}

/** Node silently ignores a CA certificate that it cannot parse, and those after it. */
function checkBlocks(pem: string): void {
  const corrupt = "a PEM block is truncated, corrupt, indented or on one line; copy the file again";
  const blocks = pem.match(/^-----BEGIN ([^-\n]+)-----\s[^]*?^-----END \1-----/gm) ?? [];
  if (["-----BEGIN", "-----END"].some((mark) => pem.split(mark).length !== blocks.length + 1)) {
    throw new Error(corrupt);
  }
  try {
    for (const block of blocks) if (block.endsWith("CERTIFICATE-----")) new X509Certificate(block);
  } catch {
    throw new Error(corrupt);
  }
}

function read(name: keyof TlsSources, source: string | undefined): string | undefined {
  if (source === undefined) return undefined;
  if (!isPem(source) && BASE64_RUN.test(source) && !existsSync(source.trim())) {
    throw invalid(name, "is neither an existing file nor PEM text; if it is base64, decode it");
  }
  return blaming(name, source, () => {
    if (!isPem(source) && /^[~"']/.test(source) && !existsSync(source)) {
      throw new Error("no such file; ~ and quotes are not expanded, so give the full path");
    }
    const text = isPem(source) ? source : readFileSync(source.trim(), "utf8");
    if (text.includes("-\0-\0-")) throw new Error("is UTF-16; save it as UTF-8");
    const pem = text.replace(/\ufeff/g, "");
    const wanted = name === "key" ? "PRIVATE KEY" : "CERTIFICATE";
    if (!pem.includes(`${wanted}-----`)) {
      throw new Error(`has no PEM ${wanted.toLowerCase()}; convert DER with openssl ` +
        (name === "key" ? "pkey -inform DER" :
          "x509 -inform DER, and PKCS #7 with openssl pkcs7 -print_certs"));
    }
    checkBlocks(pem);
    return pem;
  });
}

/** The certificates of a client. Changed files take effect on the next connection. */
export class Credentials {
  private loadedPem = "";
  private loaded: SecureContext | undefined;

  /** @throws RukunError if a certificate or the key is unusable. */
  constructor(private readonly sources: TlsSources) {
    if (sources.key !== undefined && sources.cert === undefined) {
      throw invalid("cert", "required when key is set; check RUKUN_CERT and RUKUN_KEY");
    }
    this.load();
  }

  context(): SecureContext | undefined {
    try {
      this.load();
    } catch {
      // The files may be in the middle of a rotation, so the previous ones stay in use.
    }
    return this.loaded;
  }

  private load(): void {
    const keySource = this.sources.key ?? this.sources.cert;
    const ca = read("ca", this.sources.ca);
    const cert = read("cert", this.sources.cert);
    const key = read("key", keySource);
    const pem = [ca, cert, key].join();
    if (pem === this.loadedPem) return;
    // With the last option, Node 20.18 and later trust an intermediate CA without its root.
    const options = { ca, cert, key, minVersion: "TLSv1.2", allowPartialTrustChain: true };
    this.loaded = blaming("key", keySource ?? "",
      () => createSecureContext(options as SecureContextOptions));
    this.loadedPem = pem;
  }
}

function certificateRemedy(code: string | undefined): string {
  switch (code) {
    case "ERR_TLS_CERT_ALTNAME_INVALID":
      return "use a host from the certificate in RUKUN_ENDPOINTS";
    case "CERT_HAS_EXPIRED":
    case "CERT_NOT_YET_VALID": return "check the clock, or renew the certificate";
    default: return "set RUKUN_CA to the cluster's CA certificate";
  }
}

/** Explains an error that a retry cannot fix. Returns undefined for any other error. */
export function explainMismatch(
  error: NodeJS.ErrnoException, socket: TLSSocket,
): string | undefined {
  if (socket.authorizationError) {
    const why = error.code === "ERR_TLS_CERT_ALTNAME_INVALID" ?
      `host name mismatch (${error.message})` : error.message;
    return `the node's certificate is not accepted: ${why}; ${certificateRemedy(error.code)}`;
  }
  const alert = CLIENT_CERTIFICATE_ALERT.exec(error.message);
  if (alert) {
    return `the node requires a valid client certificate (${alert[1]}); ` +
      "set RUKUN_CERT and RUKUN_KEY";
  }
  if (/wrong version number|packet length too long/.test(error.message)) {
    return "the port does not use TLS; use tcp:// or http:// in RUKUN_ENDPOINTS";
  }
  return undefined;
}
