# build_site.py adds the directories, and the navigation from docs/README.md.
site_name: Rukun
use_directory_urls: false
strict: true
theme:
  name: material
  font: false
  features: [navigation.top, search.highlight]
  palette: {primary: blue grey}
extra_css: [manual.css]
extra_javascript: [tabs.js]
markdown_extensions:
  - sane_lists
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  - pymdownx.tabbed: {alternate_style: true}
  - toc:
      permalink: true
      toc_depth: 4
      # The anchors are those that GitHub gives the same headings.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
plugins:
  # The separators let "lease" find lease_ms, and "acquire" lock.acquire.
  - search: {separator: '[\s\-_.,:()/]+'}
  - mkdocstrings:
      handlers:
        python:
          paths: [../../bindings/python]
          options:
            heading_level: 3
            members_order: source
            merge_init_into_class: true
            show_bases: true
            show_if_no_docstring: true
            show_root_full_path: false
            show_root_heading: true
            show_signature_annotations: true
            separate_signature: true
            show_source: false
            filters: ['!^_']
