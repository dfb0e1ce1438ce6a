# One pull request per ecosystem and month.
#
# These stay old on purpose: node/test/oldest, and bindings/java/pom.xml, whose versions are those that Debian packages.
# The locks in python/ must agree with each other, so `scripts/lock_python.sh --upgrade` updates them together.
version: 2
updates:
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: monthly }
    groups:
      actions: { patterns: ["*"] }

  - package-ecosystem: cargo
    directory: /
    schedule: { interval: monthly }
    allow:
      - dependency-type: all
    ignore:
      # It must be the version in postgres-protocol's API.
      - dependency-name: fallible-iterator
      # bindings/wasm/glue, a workspace of its own, needs the same version. Raise both by hand.
      - dependency-name: wasm-bindgen*
    groups:
      crates: { patterns: ["*"] }

  - package-ecosystem: pip
    directories: [/benches, /benches/instructions, /node/build, /site]
    schedule: { interval: monthly }
    groups:
      python: { patterns: ["*"] }

  - package-ecosystem: npm
    directories:
      [/benches/javascript, /node/build, /node/test, /node/test/packaging, /node/test/runtimes,
       /tests/databases, /tests/logins, /tests/peers/javascript, /tests/queues]
    schedule: { interval: monthly }
    groups:
      javascript: { patterns: ["*"] }

  - package-ecosystem: npm
    directory: /site
    schedule: { interval: monthly }
    ignore:
      # TypeDoc needs the compiler API of TypeScript 6.
      - { dependency-name: typescript, versions: [">=7"] }
    groups:
      site: { patterns: ["*"] }
