# Adds Bulwark, a webmail on JMAP, to compose.yaml. See docs/reference/rare-administration.md#other-webmails.
# sterna.toml needs these settings:
#
#   [public]
#   https = ["[::]:8443"]
#   jmap = true
#   dav_port = 8443
#   [http]
#   cors_origins = ["https://webmail.example.org"]
#   [login]
#   shared_sources = ["10.89.25.12"]
#
#   echo HOST_NAME=mail.example.org > .env      # the name in the server's certificate
#   echo SESSION_SECRET=$(openssl rand -hex 32) >> .env
#   docker compose --file compose.yaml --file compose-bulwark.yaml up --detach
services:
  sterna:
    # Browsers connect to JMAP directly, at the port 8443 of compose.yaml.
    networks:
      default: {aliases: ["${HOST_NAME:?}"]}

  bulwark:
    image: ghcr.io/bulwarkmail/webmail:1.6.0
    restart: always
    ports: ["127.0.0.1:3000:3000"]
    environment:
      JMAP_SERVER_URL: https://${HOST_NAME}:8443
      # Encrypts the cookie behind "Remember me".
      SESSION_SECRET: ${SESSION_SECRET:?}
      # Hides the settings that need another server's own API.
      STALWART_FEATURES: "false"
      BULWARK_TELEMETRY: "off"
      BULWARK_UPDATE_CHECK: "off"
    networks:
      default: {ipv4_address: 10.89.25.12}

networks:
  default:
    ipam: {config: [{subnet: 10.89.25.0/24}]}
