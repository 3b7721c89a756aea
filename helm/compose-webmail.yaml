# Adds webmail (Roundcube), and calendars and contacts (Radicale), to compose.yaml. See docs/reference/rare-administration.md#other-webmails.
# For Sterna's own calendars and contacts, remove the service `radicale`.
#
#   echo HOST_NAME=mail.example.org > .env      # the name in the server's certificate
#   docker compose --file compose.yaml --file compose-webmail.yaml up --detach
services:
  sterna:
    networks:
      default: {aliases: ["${HOST_NAME:?}"]}

  roundcube:
    image: roundcube/roundcubemail:1.6.x-apache
    restart: always
    ports: ["127.0.0.1:8080:80"]
    environment:
      ROUNDCUBE_IMAP_HOST: ssl://${HOST_NAME}:2993
      ROUNDCUBE_SMTP_HOST: ssl://${HOST_NAME}:2465
      ROUNDCUBE_MANAGESIEVE_HOST: tls://${HOST_NAME}:4190
      ROUNDCUBE_PLUGINS: '["acl", "archive", "managesieve", "markasjunk", "zipdownload"]'
      # A proxy in front of Roundcube terminates HTTPS.
      ROUNDCUBE_USE_HTTPS: "true"
      ROUNDCUBEMAIL_SKIN: elastic
      ROUNDCUBEMAIL_UPLOAD_MAX_FILESIZE: 25M
    volumes: ["webmail:/var/roundcube/db"]
    networks:
      default: {ipv4_address: 10.89.25.10}

  radicale:
    image: ghcr.io/kozea/radicale:3.9
    restart: always
    ports: ["127.0.0.1:5232:5232"]
    command:
      - --server-hosts=0.0.0.0:5232
      - --auth-type=imap
      - --auth-imap-host=${HOST_NAME}:2993
      - --auth-cache-logins=True
      - --auth-lc-username=True
      # The collections that are created for each user at the first login.
      - '--storage-predefined-collections={"calendar": {"tag": "VCALENDAR", "D:displayname": "Calendar"}, "contacts": {"tag": "VADDRESSBOOK", "D:displayname": "Contacts"}}'
    volumes: ["calendars:/var/lib/radicale"]
    networks:
      default: {ipv4_address: 10.89.25.11}

networks:
  default:
    ipam: {config: [{subnet: 10.89.25.0/24}]}
volumes:
  webmail:
  calendars:
