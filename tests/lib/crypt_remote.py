"""An encrypted remote of rclone in a local folder."""
import functools
import subprocess


@functools.cache
def password():
    return subprocess.check_output(['rclone', 'obscure', 'a test'], text=True).strip()


def crypt_variables(folder):
    """Define the remote `crypt:`. Each file keeps its name, with the suffix `.bin`."""
    return {'RCLONE_CONFIG_CRYPT_TYPE': 'crypt', 'RCLONE_CONFIG_CRYPT_REMOTE': str(folder),
            'RCLONE_CONFIG_CRYPT_FILENAME_ENCRYPTION': 'off',
            'RCLONE_CONFIG_CRYPT_PASSWORD': password()}
